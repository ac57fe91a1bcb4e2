module ringlock

go 1.19
