FROM debian:12-slim
RUN apt-get update && apt-get install -y --no-install-recommends mosquitto=2.0.11-1.2+deb12u2 && rm -rf /var/lib/apt/lists/*
COPY mosquitto.conf start-broker /
ARG RELEASE
COPY bin/app-$RELEASE /app
