module atoll.dev/atoll

go 1.27
