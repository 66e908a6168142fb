# podman build -t chorus .    docs/containers.md says how to run it.
FROM docker.io/library/golang:1.26 AS build
WORKDIR /chorus
COPY . .
# In a worktree or a submodule the history is elsewhere. Then the programs do not name their commit.
# DuckDB's library, which peer-sql needs, comes ready built for amd64 and arm64 alone. On arm64 it cannot be linked statically,
# so there the image gets the shared libraries of C and C++.
RUN set -e; git status >/dev/null 2>&1 || export GOFLAGS=-buildvcs=false; \
    CGO_ENABLED=0 go build -trimpath -ldflags='-s -w' -o /out/usr/bin/peer ./cmd/peer; \
    engine() { go -C cmd/peer-sql build -trimpath -tags=osusergo,netgo -ldflags="-s -w -linkmode=external $1" -o /out/usr/bin/peer-sql .; }; \
    case $(go env GOARCH) in \
        amd64) engine -extldflags=-static ;; \
        arm64) engine ""; ldd /out/usr/bin/peer-sql | grep -o '/[^ ]*' | xargs cp -L --parents -t /out ;; \
    esac; \
    mkdir -p /new/tmp /new/var/lib/chorus /new/var/lib/chorus-join

FROM scratch
COPY --from=build /out/ /
COPY --from=build --chown=65532:65532 /new /
USER 65532:65532
ENV PEER_HOME=/var/lib/chorus XDG_CACHE_HOME=/tmp/cache
VOLUME /var/lib/chorus
EXPOSE 4747/tcp 4747/udp
ENTRYPOINT ["/usr/bin/peer"]
CMD ["run"]
