"""A consumer with a planted bug: its thread ends with the first connection, but the process stays alive."""

import signal
import sys
import threading
import time

import pika


def connect():
    while True:
        try:
            return pika.BlockingConnection(pika.ConnectionParameters("broker", heartbeat=5))
        except (pika.exceptions.AMQPConnectionError, OSError):
            print("waiting for the broker")
            time.sleep(1)


def handle(channel, delivery, _properties, body):
    print("done:", body.decode())
    channel.basic_ack(delivery.delivery_tag)


def consume():
    channel = connect().channel()
    channel.queue_declare("jobs", durable=True)
    channel.basic_consume("jobs", handle)
    print("consuming")
    channel.start_consuming()


signal.signal(signal.SIGTERM, lambda *_: sys.exit())
threading.Thread(target=consume, daemon=True).start()
signal.pause()
