#!/usr/bin/env bash
# Writes the stores of the tests with Java's keytool and with OpenSSL. Their keys protect nothing.
set -euo pipefail
cd "$(dirname "$0")"
rm -f ./*.jks ./*.p12 ./*.pem
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

all=(-keystore "$work/all.p12" -storepass store-pass)
new_key=(-genkeypair "${all[@]}" -keyalg EC -startdate 2020/01/01 -validity 36500)
keytool "${new_key[@]}" -alias ca -dname CN=ca -ext bc:c
keytool "${new_key[@]}" -alias other -dname CN=other -ext bc:c
keytool "${new_key[@]}" -alias node -dname CN=node -signer ca -ext san=ip:127.0.0.1,dns:localhost
keytool -exportcert "${all[@]}" -rfc -alias ca -file ca.pem
keytool -exportcert "${all[@]}" -rfc -alias other -file "$work/other.pem"

for store in JKS:jks:key-pass PKCS12:p12:store-pass; do
  IFS=: read -r type suffix key_password <<<"$store"
  keytool -importcert -noprompt -storetype "$type" -keystore "trust.$suffix" -storepass trust-pass -alias ca -file ca.pem
  keytool -importkeystore -srckeystore "$work/all.p12" -srcstorepass store-pass -srcalias node \
    -deststoretype "$type" -destkeystore "key.$suffix" -deststorepass store-pass -destkeypass "$key_password"
  [ "$type" = JKS ] || openssl pkcs12 -in key.p12 -passin pass:store-pass -nodes -out "$work/node.pem"
  keytool -importcert -noprompt -keystore "key.$suffix" -storepass store-pass -alias other -file "$work/other.pem"
done
openssl pkcs12 -export -in "$work/node.pem" -passout pass:store-pass -out openssl.p12
./forms.sh
