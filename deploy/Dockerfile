# An image that contains only a static binary. Build it from the repository root:
#
#   CGO_ENABLED=0 go build -trimpath -ldflags=-s -o deploy/mpreg ./cmd/mpreg
#   docker build -t mpreg deploy
#
# Large intermediate results spill to /tmp, so run the image with "--tmpfs /tmp" or mount a volume there.
# To package your own program that embeds a node, build it instead of ./cmd/mpreg.
FROM scratch
COPY mpreg /mpreg
USER 65534:65534
# Listen on all interfaces, because other containers cannot reach 127.0.0.1.
ENV MPREG_HOST=0.0.0.0 MPREG_PORT=6747
EXPOSE 6747
ENTRYPOINT ["/mpreg"]
CMD ["serve"]
