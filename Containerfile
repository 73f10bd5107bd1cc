# docker build -f Containerfile -t sekali .     (or podman)
# docker run --stop-timeout 45 -p 127.0.0.1:9092:9092 -v sekali:/var/lib/sekali sekali
# Where short image names do not resolve, as in Debian's podman, add --build-arg BUILDER=REGISTRY/PATH/golang:1.27.5.
ARG BUILDER=golang:1.27.5
FROM ${BUILDER} AS build
WORKDIR /src
COPY go.mod go.sum ./
RUN go mod download
COPY . .
# Besides its own directory, the image has those that Compose files for Kafka's images write to. A new volume takes its
# owner from the directory at which it is mounted. Group 0 may write them, since OpenShift runs any uid in that group.
RUN make build && mkdir -p /image/var/lib/sekali /image/var/lib/kafka/data /image/bitnami/kafka/data /image/kafka /image/tmp \
    && chmod -R g+w /image/var/lib/* /image/bitnami /image/kafka /image/tmp
RUN packaging/licenses.sh >/THIRD-PARTY-LICENSES

FROM scratch
COPY --from=build /etc/ssl/certs/ca-certificates.crt /etc/ssl/certs/
COPY --from=build /src/sekali /usr/bin/sekali
COPY --from=build /src/LICENSE /THIRD-PARTY-LICENSES /usr/share/doc/sekali/
COPY --from=build /src/packaging/container.properties /etc/sekali/server.properties
COPY --from=build --chown=65532:0 /image/ /
USER 65532:65532
WORKDIR /var/lib/sekali
VOLUME /var/lib/sekali
EXPOSE 9092 9644
ENTRYPOINT ["/usr/bin/sekali"]
CMD ["serve", "--config", "/etc/sekali/server.properties"]
