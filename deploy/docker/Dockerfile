# Skald's image. `skald` runs any roles (-target=…), `skald-ingester` and the like run one each, and `skaldctl` serves as
# client and health check.
# It has no shell or package manager, runs as user 10001, and writes only to /var/lib/skald and /tmp.
# A new volume takes its owner from the image, so /var/lib/skald-store exists for a store that containers share,
# and /loki for Compose files that were written for Loki.
#
#   docker build -f deploy/docker/Dockerfile -t skald:1.5.0 .
#
# The build is reproducible: versions are locked, the programs contain no path of the build machine, and
# timestamps come from SOURCE_DATE_EPOCH. This command builds the same image every time, byte for byte:
#
#   docker build -f deploy/docker/Dockerfile -t skald:1.5.0 --provenance=false \
#     --build-arg SOURCE_DATE_EPOCH=$(git log -1 --format=%ct) .

# Pin both as name@sha256:… to keep the build reproducible over time.
ARG BUILDER=docker.io/library/rust:1.100-bookworm
ARG RUNTIME=gcr.io/distroless/cc-debian13:nonroot

FROM ${BUILDER} AS build
ARG SOURCE_DATE_EPOCH=0
WORKDIR /src
COPY . .
# The role kafka needs OpenSSL, which is linked statically, as in the packages.
# Touch the sources: cargo treats files older than the cache as built, even if they come from another checkout.
RUN --mount=type=cache,target=/usr/local/cargo/registry \
    --mount=type=cache,target=/src/target \
    find . -path ./target -prune -o -type f -exec touch {} + \
    && RUSTFLAGS="--remap-path-prefix=/src=skald --remap-path-prefix=/usr/local/cargo=cargo" \
    OPENSSL_STATIC=1 OPENSSL_LIB_DIR=/usr/lib/$(cc -print-multiarch) OPENSSL_INCLUDE_DIR=/usr/include \
    cargo build --locked --release -p skald -p skaldctl --features skald/kafka --bin skald --bin skaldctl \
    && mkdir -p /out/usr/bin /out/usr/share/doc/skald /out/var/lib/skald /out/var/lib/skald-store /out/loki \
    && cp LICENSE /out/usr/share/doc/skald && deploy/release/notices.sh > /out/usr/share/doc/skald/NOTICES \
    && for program in skald skaldctl; do strip -o /out/usr/bin/$program target/release/$program; done \
    && deploy/release/link-roles.sh /out/usr/bin \
    && chown -R 10001:10001 /out/var/lib/skald /out/var/lib/skald-store /out/loki \
    && find /out -exec touch --no-dereference --date=@${SOURCE_DATE_EPOCH} {} +

FROM ${RUNTIME}
COPY --from=build /out /
USER 10001:10001
WORKDIR /var/lib/skald
VOLUME /var/lib/skald
# A published port does not reach the container's loopback, on which a server without users or peers would listen.
ENV SKALD_ALL_ADDRESSES=true
# HTTP, gRPC, gossip.
EXPOSE 3100 9095 7946
# An ingester takes minutes to get ready if it replays a long write-ahead log, or has lost its volume.
HEALTHCHECK --interval=10s --timeout=6s --start-period=5m \
  CMD ["/usr/bin/skaldctl", "ready", "--addr", "http://127.0.0.1:3100"]
ENTRYPOINT ["/usr/bin/skald"]
