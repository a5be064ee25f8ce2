module atoll.dev/tests/sdk/driver

go 1.27

require atoll.dev/atoll v0.0.0

replace atoll.dev/atoll => ../../../../clients/go
