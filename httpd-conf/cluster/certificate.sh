#!/bin/sh
# Issues a host's TLS certificate from a private authority, which the first call creates.
#   certificate.sh DIRECTORY NAME ADDRESS...
# Copy DIRECTORY/NAME/* to /etc/hookonce/tls on that host. Keep DIRECTORY/ca.key off the servers.
set -eu
[ $# -ge 3 ] || {
    echo "usage: certificate.sh DIRECTORY NAME ADDRESS..." >&2
    exit 2
}
ca=$1/ca host=$1/$2 name=$2
shift 2
addresses=$(printf ',IP:%s' "$@")

# openssl reports its progress on stderr.
issue() {
    output=$(openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 3650 "$@" 2>&1) || {
        echo "$output" >&2
        exit 1
    }
}

mkdir -p "$host"
[ -e "$ca.crt" ] || issue -subj /CN=hookonce-cluster -keyout "$ca.key" -out "$ca.crt" -addext keyUsage=critical,keyCertSign
# etcd and Patroni use one certificate as server and as client.
issue -subj "/CN=$name" -CA "$ca.crt" -CAkey "$ca.key" -keyout "$host/host.key" -out "$host/host.crt" \
    -addext basicConstraints=critical,CA:FALSE -addext extendedKeyUsage=serverAuth,clientAuth \
    -addext "subjectAltName=${addresses#,}"
cp "$ca.crt" "$host/ca.crt"
