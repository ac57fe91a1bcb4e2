module ringlock

go 1.27
