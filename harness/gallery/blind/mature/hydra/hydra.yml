urls:
  self: {issuer: "http://hydra:4444"}
secrets:
  system: [only-for-this-test]
