//go:build !paho100

// The options that v1.3.4 has and v1.0.0 lacks: see the doc comments of ClientOptions.

package main

import (
	"time"

	mqtt "github.com/eclipse/paho.mqtt.golang"
)

// storesOffline says whether a message that is published without a connection goes to the store.
const storesOffline = true

func addOptions(options *mqtt.ClientOptions, p profile) {
	options.SetResumeSubs(p.persistent)
	options.SetConnectRetry(p.files)
	options.SetConnectRetryInterval(time.Second)
}
