module ringlock/tusdlocker

go 1.27

require (
	github.com/tus/tusd/v2 v2.10.4
	ringlock v0.0.0
)

require golang.org/x/exp v0.0.0-20261211212107-2c960c75c82f // indirect

replace ringlock => ../../go
