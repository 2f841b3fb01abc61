//go:build paho100

// What differs in v1.0.0: see the doc comments of ClientOptions.

package main

import mqtt "github.com/eclipse/paho.mqtt.golang"

// storesOffline is false, because such a message waits in an "internal queue" (SetMessageChannelDepth).
const storesOffline = false

func addOptions(*mqtt.ClientOptions, profile) {}
