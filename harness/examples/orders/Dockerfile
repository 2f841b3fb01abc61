FROM scratch
COPY orders /
ENTRYPOINT ["/orders"]
