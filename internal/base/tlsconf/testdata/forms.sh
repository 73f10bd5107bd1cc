#!/usr/bin/env bash
# Writes the key of key.p12 and the CA in the other forms that people have. make.sh runs it.
set -euo pipefail
cd "$(dirname "$0")"
rm -rf forms && mkdir forms
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

openssl pkcs12 -in key.p12 -passin pass:store-pass -nodes -nocerts | openssl pkey -out "$work/key.pem"
keytool -exportcert -rfc -keystore key.p12 -storepass store-pass -alias node -file forms/node.crt

# encrypt NAME OPTIONS...
encrypt() {
  echo "# $1"
  openssl pkcs8 -topk8 -provider legacy -provider default -in "$work/key.pem" -passout pass:key-päss "${@:2}"
}
{
  for scheme in MD5-DES SHA1-DES SHA1-3DES SHA1-2DES SHA1-RC4-128 SHA1-RC4-40 SHA1-RC2-128 SHA1-RC2-40; do
    encrypt "PBE-$scheme" -v1 "PBE-$scheme"
  done
  for pair in aes128:SHA1 aes192:SHA224 aes256:SHA256 aes256:SHA384 aes256:SHA512 des3:SHA256; do
    encrypt "$pair" -v2 "${pair%:*}" -v2prf "hmacWith${pair#*:}"
  done
  echo "# traditional"
  openssl ec -aes256 -in "$work/key.pem" -passout pass:key-päss
} >forms/encrypted.keys
encrypt scrypt -scrypt >forms/scrypt.key
encrypt slow -iter 5000001 >forms/slow.key
openssl pkcs12 -export -inkey "$work/key.pem" -in forms/node.crt -passout pass:store-pass -iter 5000001 -out forms/slow.p12

openssl x509 -in ca.pem -addtrust serverAuth -out forms/trusted.pem
openssl x509 -in ca.pem -addreject serverAuth -out forms/rejected.pem
openssl x509 -in ca.pem -addtrust emailProtection -out forms/mail.pem

no_mac=-J-Dkeystore.pkcs12.macAlgorithm=NONE
trust=(-importcert -noprompt -alias ca -file ca.pem)
keytool "${trust[@]}" -keystore forms/open.p12 -storepass unused $no_mac -J-Dkeystore.pkcs12.certProtectionAlgorithm=NONE
keytool "${trust[@]}" -keystore forms/nomac.p12 -storepass trust-pass $no_mac
LC_ALL=C.UTF-8 keytool "${trust[@]}" -keystore forms/euro.jks -storetype JKS -storepass trust-€
for type in JKS:jks PKCS12:p12; do
  keytool -genkeypair -keyalg DSA -dname CN=dsa -storetype "${type%:*}" -keystore "forms/dsa.${type#*:}" \
    -storepass store-pass -keypass store-pass
done

# keytool does not give a key in PKCS#12 a password of its own, but programs do.
cat >"$work/Own.java" <<'JAVA'
class Own {
  public static void main(String[] args) throws Exception {
    char[] password = "store-pass".toCharArray();
    var store = java.security.KeyStore.getInstance(new java.io.File("key.p12"), password);
    store.setKeyEntry("node", store.getKey("node", password), "key-pass".toCharArray(), store.getCertificateChain("node"));
    store.store(new java.io.FileOutputStream("forms/twopasswords.p12"), password);
  }
}
JAVA
java "$work/Own.java"
