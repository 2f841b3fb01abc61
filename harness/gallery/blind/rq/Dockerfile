FROM debian:12-slim
RUN apt-get update && apt-get install -y --no-install-recommends python3-rq=1.13.0-1 'redis-server=5:7.0.15-*' && rm -rf /var/lib/apt/lists/*
WORKDIR /app
COPY *.py ask ./
RUN python3 -m compileall -q .
ENV PYTHONUNBUFFERED=1 LANG=C.UTF-8
