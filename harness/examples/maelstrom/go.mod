module example.com/maelstrom

go 1.27.0
