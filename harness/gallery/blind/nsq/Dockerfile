FROM scratch
COPY bin/ /
