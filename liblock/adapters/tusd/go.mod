module ringlock/tusdlocker

go 1.25

require (
	github.com/tus/tusd/v2 v2.9.1
	ringlock v0.0.0
)

require golang.org/x/exp v0.0.0-20250106191152-7588d65b2ba8 // indirect

replace ringlock => ../../go
