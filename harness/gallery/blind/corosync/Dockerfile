FROM debian:12-slim
RUN apt-get update && apt-get install -y --no-install-recommends python3 && rm -rf /var/lib/apt/lists/*
ARG VERSION=3.1.2-2
RUN echo "deb http://deb.debian.org/debian bullseye main" > /etc/apt/sources.list.d/bullseye.list \
 && apt-get update && apt-get install -y --no-install-recommends -t bullseye corosync=$VERSION && rm -rf /var/lib/apt/lists/*
RUN corosync-keygen
COPY configure member.py corosync.py /
VOLUME /var/lib/corosync
EXPOSE 7000
ENTRYPOINT ["python3", "-B", "/member.py"]
