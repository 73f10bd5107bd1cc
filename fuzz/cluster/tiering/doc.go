// Package tiering tests tiering with real daemons, stock clients and a real S3 server. Run it with make compat-tier.
package tiering
