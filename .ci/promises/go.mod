module promises

go 1.27.0
