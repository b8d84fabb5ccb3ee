# An image for your own service: the program "shop", and the mpreg command for "kubectl exec".
# docs/getting-started/kubernetes.md builds it from a directory that holds both as static binaries.
FROM alpine:3 AS certificates

FROM scratch
# Without these, the service could not verify a server with a public certificate.
COPY --from=certificates /etc/ssl/certs/ca-certificates.crt /etc/ssl/certs/
COPY shop /shop
COPY mpreg /mpreg
USER 65534:65534
EXPOSE 6747
ENTRYPOINT ["/shop"]
