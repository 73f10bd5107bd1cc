.PHONY: test

# Outside the checkout, name it once: make test SEKALI=/path/to/sekali
test:
ifdef SEKALI
	go mod edit -replace 'sekali=$(SEKALI)'
endif
	go test -mod=mod ./...
