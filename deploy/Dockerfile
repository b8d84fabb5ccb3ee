# An image that contains only a static binary and root certificates. Build it from the repository root:
#
#   CGO_ENABLED=0 go build -tags validator_novalidatefn -trimpath -ldflags=-s -o deploy/mpreg ./cmd/mpreg
#   docker build -t mpreg -t mpreg:local deploy
#
# "mpreg cert" and "mpreg token" write files that only their owner can read, so give the image's group a copy:
#
#   sudo install -d -m 755 /etc/mpreg
#   sudo install -m 640 -g 65534 ca.pem node.pem node-key.pem cluster.token /etc/mpreg
#   docker run --stop-timeout 45 --tmpfs /tmp -v /etc/mpreg:/etc/mpreg:ro -w /etc/mpreg --env-file mpreg.env mpreg
#
# Mount the directory, not single files, or the node will not see rotated secrets. The stop timeout must exceed
# MPREG_LAME_DUCK plus MPREG_DRAIN_TIMEOUT (30 s by default). Large intermediate results spill to /tmp; a tmpfs
# counts as memory, so under a memory limit mount a volume there instead.
#
# To package your own program that embeds a node, start from shop/Dockerfile.
FROM alpine:3 AS certificates

FROM scratch
# Without these, the node could not verify an identity provider or a peer with a public certificate.
COPY --from=certificates /etc/ssl/certs/ca-certificates.crt /etc/ssl/certs/
COPY mpreg /mpreg
USER 65534:65534
# Listen on all interfaces, because other containers cannot reach 127.0.0.1.
ENV MPREG_HOST=0.0.0.0 MPREG_PORT=6747
# Refuse to start without authentication. To try the image without it, set this to false and MPREG_INSECURE to true.
ENV MPREG_STRICT_SECURITY=true
ENV MPREG_LAME_DUCK=5s
EXPOSE 6747
ENTRYPOINT ["/mpreg"]
CMD ["serve"]
