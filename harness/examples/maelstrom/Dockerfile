# Change these two lines for your node: an image with its interpreter or its libraries, and its program.
FROM scratch
COPY bin/sample /node

COPY bin/bridge /bridge
ENTRYPOINT ["/bridge"]
CMD ["/node"]
