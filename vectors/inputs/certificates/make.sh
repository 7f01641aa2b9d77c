#!/usr/bin/env bash
# Makes the missing certificates of ../tls.json, with OpenSSL 3.0 and faketime. The keys are public: they are for tests alone.
# The keys of authorities are not kept. So give a new certificate a new authority, or delete the old one with all that it has issued.
set -euo pipefail
cd "$(dirname "$0")"
made=$PWD
work=$(mktemp --directory)
trap 'rm -rf "$work"' EXIT
cd "$work"
find "$made" -name '*.key' -exec cp {} . \;
FROM=2020-01-01
DAYS=36500
AUTHORITY=('basicConstraints=critical,CA:TRUE' 'keyUsage=critical,keyCertSign,cRLSign')
SERVER=('basicConstraints=CA:FALSE' 'keyUsage=critical,digitalSignature' 'extendedKeyUsage=serverAuth')
NO_IDENTIFIERS=('subjectKeyIdentifier=none' 'authorityKeyIdentifier=none')
NAME=subjectAltName=DNS:locks.example

openssl() {
  faketime "$FROM" openssl "$@"
}

# key FILE ALGORITHM [OPTION]
key() {
  [ -e "$1.key" ] || openssl genpkey -quiet -algorithm "$2" ${3:+-pkeyopt "$3"} -out "$1.key"
}

# self_signed FILE COMMON_NAME [EXTENSION...]. OpenSSL's configuration adds CA:TRUE and key identifiers.
self_signed() {
  local extension options=()
  for extension in "${@:3}"; do options+=(-addext "$extension"); done
  openssl req -x509 -key "$(key_of "$1")" -subj "/CN=$2" -days "$DAYS" "${options[@]}" -out "$1.pem"
}

# issued FILE COMMON_NAME ISSUER [EXTENSION...]
issued() {
  openssl req -new -key "$(key_of "$1")" -subj "/CN=$2" |
    openssl x509 -req -CA "$3.pem" -CAkey "$(key_of "$3")" -days "$DAYS" -extfile <(printf '%s\n' "${@:4}") -out "$1.pem"
}

# Most servers share one key.
key_of() {
  if [ -e "$1.key" ]; then echo "$1.key"; else echo server.key; fi
}

for name in server root other-root intermediate other-intermediate expired-intermediate plain-root bare-root v1-root \
  constrained no-authority other-self-signed; do
  key $name EC ec_paramgen_curve:P-256
done
key rsa-root RSA rsa_keygen_bits:4096
key rsa RSA rsa_keygen_bits:2048
key p384-root EC ec_paramgen_curve:P-384
key p384 EC ec_paramgen_curve:P-384
key p521-root EC ec_paramgen_curve:P-521
key ed25519 ED25519

for name in root rsa-root p384-root p521-root; do
  self_signed $name "Test $name" "${AUTHORITY[1]}"
done
self_signed other-root 'Test root' "${AUTHORITY[1]}"
self_signed plain-root 'Test plain-root'
self_signed bare-root 'Test bare-root' basicConstraints=CA:TRUE "${NO_IDENTIFIERS[@]}"
openssl req -new -key v1-root.key -subj '/CN=Test v1-root' | openssl x509 -req -key v1-root.key -days "$DAYS" -out v1-root.pem
for name in intermediate other-intermediate; do
  issued $name "Test $name" root "${AUTHORITY[@]}"
done
DAYS=365 issued expired-intermediate 'Test expired-intermediate' root "${AUTHORITY[@]}"
issued constrained 'Test constrained' root "${AUTHORITY[@]}" 'nameConstraints=critical,permitted;DNS:locks.example'
issued no-authority 'Test no-authority' root basicConstraints=CA:FALSE

issued server 'Test server' root "${SERVER[@]}" "$NAME,DNS:localhost,DNS:answered.test,DNS:shop_locks,IP:127.0.0.1,IP:::1"
for name in intermediate expired-intermediate constrained no-authority p521-root; do
  issued by-$name 'Test server' $name "${SERVER[@]}" $NAME
done
issued by-plain-root 'Test server' plain-root $NAME
issued by-bare-root 'Test server' bare-root $NAME "${NO_IDENTIFIERS[@]}"
issued by-v1-root 'Test server' v1-root $NAME
issued beyond-constraint 'Test server' constrained "${SERVER[@]}" subjectAltName=DNS:other.example
issued rsa 'Test server' rsa-root "${SERVER[@]}" $NAME
issued p384 'Test server' p384-root "${SERVER[@]}" $NAME
issued ed25519 'Test server' root "${SERVER[@]}" $NAME
issued capitals 'Test server' root "${SERVER[@]}" subjectAltName=DNS:Locks.EXAMPLE
issued wildcard 'Test server' root "${SERVER[@]}" 'subjectAltName=DNS:*.locks.example'
issued common-name locks.example root "${SERVER[@]}"
issued common-name-and-other locks.example root "${SERVER[@]}" subjectAltName=DNS:other.example
issued for-clients 'Test server' root extendedKeyUsage=clientAuth $NAME
DAYS=365 issued expired 'Test server' root "${SERVER[@]}" $NAME
FROM=2110-01-01 issued future 'Test server' root "${SERVER[@]}" $NAME

self_signed self-signed locks.example $NAME
self_signed other-self-signed locks.example $NAME
self_signed self-signed-server locks.example "${SERVER[@]}" $NAME
DAYS=365 self_signed self-signed-expired locks.example $NAME

# Signed with the keys of servers.
openssl req -new -key server.key -subj '/CN=Test version-1' | openssl x509 -req -CA root.pem -CAkey root.key -days "$DAYS" -out version-1.pem
openssl req -new -key server.key -subj /CN=locks.example | openssl x509 -req -key server.key -days "$DAYS" -extfile <(echo $NAME) -out self-signed-plain.pem
for name in server self-signed-server self-signed-plain by-plain-root version-1; do
  cp p384.key signed-by-$name.key
  issued signed-by-$name 'Test impostor' $name "${SERVER[@]}" subjectAltName=DNS:other.example
done

# root_with FILE [EXTENSION...] makes a root, and the server's certificate by-FILE.
root_with() {
  key "$1" EC ec_paramgen_curve:P-256
  self_signed "$1" "Test $1" "${@:2}"
  server_by "$1"
}

# authority_with FILE ISSUER [EXTENSION...] does the same for an intermediate authority.
authority_with() {
  key "$1" EC ec_paramgen_curve:P-256
  issued "$1" "Test $1" "$2" "${@:3}"
  server_by "$1"
}

server_by() {
  FROM=2020-01-01 DAYS=36500 issued "by-$1" 'Test server' "$1" "${SERVER[@]}" "$NAME,IP:127.0.0.1"
}

PERMITTED='nameConstraints=critical,permitted;DNS:locks.example,permitted;IP:127.0.0.0/255.255.255.0'
EXCLUDED='nameConstraints=critical,excluded;DNS:other.example,excluded;IP:127.0.1.0/255.255.255.0'
root_with open-root "${AUTHORITY[1]}"
root_with permitting-root "${AUTHORITY[1]}" "$PERMITTED"
root_with excluding-root "${AUTHORITY[1]}" "$EXCLUDED"
root_with subdomains-root "${AUTHORITY[1]}" 'nameConstraints=critical,permitted;DNS:.example'
authority_with permitting open-root "${AUTHORITY[@]}" "$PERMITTED"
authority_with excluding open-root "${AUTHORITY[@]}" "$EXCLUDED"
authority_with below-permitting-root permitting-root "${AUTHORITY[@]}"
for name in permitting-root excluding-root permitting excluding below-permitting-root; do
  issued name-beyond-$name 'Test server' $name "${SERVER[@]}" subjectAltName=DNS:a.other.example
done
for name in permitting-root excluding-root permitting excluding; do
  issued address-beyond-$name 'Test server' $name "${SERVER[@]}" subjectAltName=IP:127.0.1.1
done
issued suffix-beyond-permitting-root 'Test server' permitting-root "${SERVER[@]}" subjectAltName=DNS:padlocks.example
issued common-name-beyond-permitting-root other.example permitting-root "${SERVER[@]}"

for length in 0 1; do
  root_with length-$length-root "basicConstraints=critical,CA:TRUE,pathlen:$length" "${AUTHORITY[1]}"
  authority_with below-length-$length-root length-$length-root "${AUTHORITY[@]}"
done
authority_with length-0 open-root basicConstraints=critical,CA:TRUE,pathlen:0 "${AUTHORITY[1]}"
authority_with below-length-0 length-0 "${AUTHORITY[@]}"

# The usages on both sides of keyCertSign are set, in case a client reads the wrong bit.
root_with unsigning-root keyUsage=critical,digitalSignature,nonRepudiation,keyEncipherment,dataEncipherment,keyAgreement,cRLSign
authority_with unsigning open-root "${AUTHORITY[0]}" keyUsage=critical,digitalSignature
authority_with clients-authority open-root "${AUTHORITY[@]}" extendedKeyUsage=clientAuth
authority_with servers-authority open-root "${AUTHORITY[@]}" extendedKeyUsage=serverAuth
self_signed self-signed-for-clients locks.example $NAME extendedKeyUsage=clientAuth

DAYS=365 root_with expired-root "${AUTHORITY[1]}"
cp expired-root.key renewed-root.key
self_signed renewed-root 'Test expired-root' "${AUTHORITY[1]}"
FROM=2110-01-01 root_with future-root "${AUTHORITY[1]}"

key namesake EC ec_paramgen_curve:P-256
self_signed namesake 'Test intermediate' "${AUTHORITY[1]}"
issued by-namesake 'Test server' namesake "${SERVER[@]}" $NAME "${NO_IDENTIFIERS[@]}"

rm by-length-1-root.pem namesake.pem
for file in *.pem {server,rsa,p384,ed25519}.key; do
  [ -e "$made/$file" ] || cp "$file" "$made"
done
