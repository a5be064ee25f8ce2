#!/bin/sh
# Writes ca.crt, and NAME.crt and NAME.key for each holder, to the working directory. They are valid on loopback for two days.
#
#   certificates.sh STORE_ID REGION/NAME...     the region of an administrator is "-"
set -eu
store=$1
shift

issue() {
    name=$1
    shift
    openssl req -x509 -config /dev/null -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 2 \
        -subj "/CN=$name" -keyout "$name.key" -out "$name.crt" "$@"
}

issue ca -addext basicConstraints=critical,CA:TRUE -addext keyUsage=keyCertSign
for holder in "$@"; do
    issue "${holder#*/}" -CA ca.crt -CAkey ca.key -addext extendedKeyUsage=serverAuth,clientAuth \
        -addext "subjectAltName=URI:atoll://$store/$holder,IP:127.0.0.1"
done
