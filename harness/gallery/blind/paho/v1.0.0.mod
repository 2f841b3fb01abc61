module raftlab/gallery/blind/paho

go 1.26.0

require github.com/eclipse/paho.mqtt.golang v1.0.0

require golang.org/x/net v0.60.0 // indirect
