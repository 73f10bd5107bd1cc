#!/usr/bin/env bash
# Builds the programs of ../client with other releases of their libraries, as target/LIBRARY-RELEASE.
# Usage: go-clients.sh LIBRDKAFKA FRANZ-GO SARAMA. confluent-kafka-go contains the librdkafka of its own number.
set -euo pipefail
cd "$(dirname "$0")"
rdkafka=$1 franz=$2 sarama=$3
source=$PWD/target/source-$rdkafka
trap 'rm -rf "$source"' EXIT
mkdir -p "$source"
cp -r ../client ../record ../go.mod ../go.sum program "$source"
cd "$source"
rm client/readall.go # the harness's reader, which needs a recent franz-go

# before RELEASE LIMIT
before() { ! printf '%s\n' "$2" "$1" | sort -V -C; }
# use MODULE RELEASE [FORMER NAME]
use() {
  go mod edit -droprequire "github.com/$1" -require "github.com/${3:-$1}@v$2"
  sed -i "s|github.com/$1|github.com/${3:-$1}|" client/*.go
}

go mod edit -droprequire sekali -dropreplace sekali \
  -droprequire github.com/twmb/franz-go/pkg/kadm -droprequire github.com/twmb/franz-go/pkg/kmsg
use twmb/franz-go "$franz"
use confluentinc/confluent-kafka-go/v2 "$rdkafka" "$(before "$rdkafka" 2 && echo confluentinc/confluent-kafka-go)"
use IBM/sarama "$sarama" "$(before "$sarama" 1.40 && echo Shopify/sarama)"

if before "$sarama" 1.37; then # no transactions
  rm client/loop_sarama.go
  sed -i 's/"sarama": saramaLib{}, //' client/loop.go
else # offsets are committed without the member's id or a leader epoch
  gofmt -w -r 'sarama.NewConsumerGroupMetadataFromSession(s, g, i) -> func(*string) string { return g }(i)' client
  gofmt -w -r 'AddOffsetsToTxnWithGroupMetadata -> AddOffsetsToTxn' client
  sed -i 's/LeaderEpoch: -1//' client/loop_sarama.go
fi
if before "$franz" 1.14; then # Ping and ProducerID only report failures early
  cp ../../franz.go.txt client/older.go
  sed -i -E -e 's/fetches\.Err\(\)/firstError(fetches)/' -e '/if .*\.(Ping|ProducerID)\(ctx\)/,+2d' client/*.go
  gofmt -w -r 'errors.As(e, new(*kgo.ErrGroupSession)) -> false' client # it reports no lost session
fi

go build -mod=mod -ldflags=-s -o "../librdkafka-$rdkafka" ./program
cd ..
# Go takes a newer release if another module requires one.
modules=$(go version -m "librdkafka-$rdkafka")
for want in "confluent-kafka-go(/v2)?.v$rdkafka" "franz-go.v$franz" "sarama.v$sarama"; do
  grep -qwE "$want" <<<"$modules" || { echo "not built with $want" >&2; exit 2; }
done
ln -sf "librdkafka-$rdkafka" "franz-go-$franz"
ln -sf "librdkafka-$rdkafka" "sarama-$sarama"
