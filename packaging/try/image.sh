#!/usr/bin/env bash
# Checks the formats of the container images: image.sh FOLDER. .ci/checks/hosts.sh runs an image.
. "$(dirname "$0")/empty-place.sh"
need skopeo skopeo
image="$packages/ticketing-server-$version-oci.tar"

# `podman load` and newer versions of Docker read the first format, older ones the second.
for kind in oci-archive docker-archive; do
  skopeo inspect "$kind:$image" >"$work/$kind.json"
  skopeo --insecure-policy copy --quiet "$kind:$image" "oci:$work/$kind:$version"
done
grep --quiet "\"org.opencontainers.image.version\": \"$version\"" "$work/oci-archive.json" || fail "the image has no label with version $version"
grep --quiet "\"ticketing-server:$version\"" <(tar --extract --to-stdout --file="$image" manifest.json) || fail "the image is not named ticketing-server:$version"

# The index gives each processor the image that its own archive has.
for architecture in amd64 arm64; do
  own="$image"
  [ $architecture = amd64 ] || own="${image%.tar}-$architecture.tar"
  skopeo --insecure-policy --override-arch $architecture copy --quiet "oci-archive:${image%.tar}-index.tar" "oci:$work/index:$architecture"
  chosen=$(skopeo inspect --format '{{.Architecture}} {{.Digest}}' "oci:$work/index:$architecture")
  [ "$chosen" = "$architecture $(skopeo inspect --format '{{.Digest}}' "oci-archive:$own")" ] || fail "the index gives $architecture $chosen"
done
echo "$(basename "$0"): passed"
