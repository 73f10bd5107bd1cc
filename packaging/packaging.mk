# Installation and release files. The top Makefile includes this.
PREFIX  ?= /usr/local
DESTDIR ?=
TARGETS ?= linux/amd64 linux/arm64 darwin/arm64
FORMATS ?= tar.gz deb rpm
NFPM    ?= $(GO) run github.com/goreleaser/nfpm/v2/cmd/nfpm@v2.48.0

.PHONY: install uninstall dist dist-check cross deploy-check

# sudo often hides Go. Then `make build && sudo make install` installs the binary that is there.
install: $(if $(shell command -v $(GO)),build) ## binary, completions and samples under $(DESTDIR)$(PREFIX)
	./packaging/install.sh install '$(DESTDIR)' '$(PREFIX)'

uninstall: ## remove what install wrote; never data or settings
	./packaging/install.sh uninstall '$(DESTDIR)' '$(PREFIX)'

dist: ## tarballs, .deb, .rpm and checksums in dist/; or TARGETS=linux/amd64 FORMATS=deb
	GO='$(GO)' NFPM='$(NFPM)' VERSION='$(VERSION)' LDFLAGS='$(LDFLAGS)' TARGETS='$(TARGETS)' FORMATS='$(FORMATS)' \
		./packaging/dist.sh

dist-check: ## the last commit serves a record after make install, from the tarball and from the .deb
	./packaging/check.sh

deploy-check: ## the Helm chart and the Compose file, by helm and Docker Compose
	./deploy/check.sh

.PHONY: alerts-check arm64-check chart-check image-check unit-check
alerts-check: ## each alert rule fires when it should, and only then; needs promtool and amtool
	./deploy/test/alerts.sh
	$(TEST) -count=1 ./internal/broker -run AlertDrill -promtool promtool

arm64-check: build ## the linux/arm64 binary under qemu, through a kill; then its data under this machine's binary
	GO='$(GO)' ./deploy/test/arm64.sh

chart-check: build ## the chart on Kubernetes' control plane: upgrades, volumes, TLS, users, access from outside (as root)
	released=$$(./packaging/released.sh $(RELEASE_070)) && RELEASED=$$released ./deploy/test/chart.sh

image-check: ## the last commit's image, built by buildah; it serves alone and as Compose's three nodes (as root)
	$(GO) mod download
	./deploy/test/image.sh

unit-check: build ## the unit under systemd in a container, alone and as a cluster's node (as root)
	./deploy/test/unit.sh

cross: ## compile for the systems that are not tested: the binary for arm64 and macOS, the libraries for Windows
	GOOS=darwin GOARCH=arm64 $(GO) build -o /dev/null ./cmd/sekali
	GOOS=linux GOARCH=arm64 $(GO) build -o /dev/null ./cmd/sekali
	GOOS=windows GOARCH=amd64 $(GO) build $$($(GO) list ./... | grep -vE '^sekali/(bench|cmd|fuzz|internal)(/|$$)')
