FROM scratch
COPY bin/server /
