FROM scratch
COPY bin/server /
ENTRYPOINT ["/server", "-data", "/data", "-nodes", "n1:8000=n1:7000,n2:8000=n2:7000,n3:8000=n3:7000"]
