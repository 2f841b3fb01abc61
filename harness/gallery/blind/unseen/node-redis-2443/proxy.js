// A proxy for "reproduce", from port 6380 to Redis. A request to port 6381 closes all its connections.
// For the next second it closes new ones too, as a load balancer without a backend does.
const http = require("http");
const net = require("net");
const { pipeline } = require("stream");

const clients = [];
let downUntil = 0;

net.createServer((client) => {
  if (Date.now() < downUntil) {
    client.destroy();
    return;
  }

  clients.push(client);
  pipeline(client, net.connect(6379, "127.0.0.1"), client, () => {});
}).listen(6380);

http.createServer((request, response) => {
  downUntil = Date.now() + 1000;
  clients.splice(0).forEach((client) => client.destroy());
  response.end();
}).listen(6381, "127.0.0.1");
