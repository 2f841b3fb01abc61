module example.com/maelstrom

go 1.26.0
