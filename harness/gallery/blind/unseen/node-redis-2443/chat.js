// POST /messages/TEXT sends a message. GET /messages shows the room, and GET /messages/TEXT looks for a text in it.
const { randomUUID } = require("crypto");
const http = require("http");
const { createClient } = require("redis");

const publisher = createClient({ url: process.env.REDIS_URL });
const subscriber = publisher.duplicate();
const room = [];

async function answer(request, response) {
  const text = request.url.split("/")[2];

  try {
    if (request.method === "POST") {
      await publisher.publish("room", `${text} ${randomUUID()}\n`);
    } else if (!text) {
      response.write(room.join(""));
    } else if (!room.some((message) => message.startsWith(`${text} `))) {
      response.statusCode = 404;
    }
  } catch (error) {
    console.error(`error: message ${text}: ${error.message}`);
    response.statusCode = 503;
  }

  response.end();
}

async function main() {
  for (const client of [publisher, subscriber]) {
    client.on("error", (error) => console.error(`error: redis: ${error.message}`));
    await client.connect();
  }

  await subscriber.subscribe("room", (message) => room.push(message));
  http.createServer(answer).listen(8080, "0.0.0.0");
}

main();
