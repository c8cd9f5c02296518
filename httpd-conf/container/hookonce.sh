#!/bin/bash
# The image's hookonce command. docker exec does not inherit anything from the running server, so
# each command derives its secrets and configuration from the container's variables again.
set -euo pipefail
# shellcheck source=httpd-conf/container/environment.sh
. /usr/local/lib/hookonce/container/environment.sh
read_variables
if ! has_own_configuration && [ -n "${HOOKONCE_PROVIDER:-}" ]; then
    use_generated_configuration
fi
exec /usr/local/libexec/hookonce "$@"
