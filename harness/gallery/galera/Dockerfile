FROM debian:12-slim
RUN apt-get update && apt-get install -y --no-install-recommends mariadb-server galera-4 rsync && rm -rf /var/lib/apt/lists/* /var/lib/mysql/*
COPY start /
RUN /start seed
VOLUME /var/lib/mysql
EXPOSE 3306
ENTRYPOINT ["/start"]
