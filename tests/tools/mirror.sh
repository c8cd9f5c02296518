#!/bin/sh
# Prints the Debian mirror from which this system is installed: mirror.sh [Debian-Security]
apt-get indextargets --format '$(REPO_URI)' 'Created-By: Packages' 'Origin: Debian' "Label: ${1:-Debian}" |
    head -n 1 | sed 's,/$,,'
