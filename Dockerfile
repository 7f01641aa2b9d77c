# The server and the command line, built from this checkout and statically linked. The published image comes from `cargo xtask dist`.
FROM rust:1.100-bookworm AS build
WORKDIR /source
COPY . .
# The commit that `--version` prints.
ARG SOURCE_COMMIT
# The variable keeps rustup from downloading the toolchain of rust-toolchain.toml.
# A target given by name keeps the static C runtime away from build scripts and macros.
RUN export RUSTUP_TOOLCHAIN="$RUST_VERSION" \
 && host="$(rustc --print host-tuple)" \
 && RUSTFLAGS="-C target-feature=+crt-static" \
    cargo build --release --locked --package ticketing-server --package ticketing-cli --target "$host" \
 && install -D -t /image "target/$host/release/ticketing-server" "target/$host/release/ticketing"
# The server makes its admin socket in /tmp. A new volume for the state takes its owner from the mount point.
RUN install -d -m 1777 /image/tmp \
 && install -d -m 700 -o 65532 -g 65532 /image/var/lib/ticketing

FROM scratch
COPY --from=build /image /
USER 65532:65532
EXPOSE 5225
ENTRYPOINT ["/ticketing-server"]
