module raftlab/gallery/blind/paho

go 1.26.0

require github.com/eclipse/paho.mqtt.golang v1.3.4

require (
	github.com/gorilla/websocket v1.4.2 // indirect
	golang.org/x/net v0.60.0 // indirect
)
