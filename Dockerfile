# A static program, and an image that holds it, root certificates and a temporary folder.

FROM golang:1.27 AS build
WORKDIR /src
# Where go gets modules from, if not from its default:
# docker build --build-arg GOPROXY=...
ARG GOPROXY
COPY go.mod go.sum ./
RUN go mod download
COPY . .
# `kissvdb version` reports the commit if the context is a full clone. Files that
# .dockerignore excludes must not count as modifications.
RUN git ls-files -dz | git update-index -z --skip-worktree --stdin; \
    CGO_ENABLED=0 go build -buildvcs="$(git log -1 --format=tformat:auto || echo false)" \
      -trimpath -ldflags="-s -w" -o /out/root/kissvdb ./cmd/kissvdb
# A volume takes its owner from the folder of the image it is mounted on.
RUN mkdir -p /out/owned/data /out/owned/certs && mkdir -m 1777 /out/root/tmp
# Scripts written for RustKissVDB call the program by that name.
RUN mkdir -p /out/root/usr/bin && ln -s kissvdb /out/root/rust-kiss-vdb && ln -s /kissvdb /out/root/usr/bin/rust-kiss-vdb

FROM scratch
COPY --from=build /out/root/ /
COPY --from=build /etc/ssl/certs/ca-certificates.crt /etc/ssl/certs/
COPY --from=build --chown=65532:65532 /out/owned/ /
USER 65532:65532
ENV DATA_DIR=/data BIND_ADDR=0.0.0.0
VOLUME /data
# The API, and the port for peers.
EXPOSE 9917 9918
HEALTHCHECK --interval=5s --timeout=5s --start-period=30s --retries=3 CMD ["/kissvdb", "health", "--ready"]
ENTRYPOINT ["/kissvdb"]
CMD ["serve"]
