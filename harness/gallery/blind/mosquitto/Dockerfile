FROM debian:12-slim
RUN apt-get update && apt-get install -y --no-install-recommends mosquitto=2.0.11-1.2+deb12u2 && rm -rf /var/lib/apt/lists/*
RUN mosquitto_passwd -c -b /passwords site example && mosquitto_passwd -b /passwords bridge example
COPY central.conf edge.conf acl start-broker /
COPY bin/app /app
