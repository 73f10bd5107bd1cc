// Command mirror tests `sekali mirror` through its command line. Each round runs an exactly-once pipeline on a new
// source, kills leaders and the mirror, takes over, finishes the pipeline on the target and counts its outputs.
// The rounds named pool/ share a source instead, whose clients act on commits that have no markers yet.
// run.sh builds it and runs it in this directory.
//
// The source is three brokers of Apache Kafka 4.4.0, or three sekali nodes. From each there are three switches and 20
// promotions, to one node or to three. In one switch the mirror reaches both sides by TLS and SCRAM, has only the
// documented rights on the source, and must copy ACLs.
//
// The clients are:
//
//   - A writer of orders, in transactions over three partitions, some of which abort.
//   - A first stage, which writes an invoice for each order. From Kafka it is Kafka Streams with exactly_once_v2, a
//     repartition topic and a store, and from sekali a loop of franz-go.
//   - A second stage, which writes a debit and a credit for each invoice: a loop of librdkafka with transaction version
//     1.
//   - A writer of payments and offset commits outside transactions. From sekali it uses message ids, and sends some
//     twice.
//   - From sekali, two prepared transactions. One commits after the kills, and one is in doubt when the source is lost.
//
// The steps are:
//
//  1. A round starts both sides, the clients and the mirror. The mirror's requests to the three source brokers are
//     delayed by 0, 20 and 40 ms, so that cuts often lie between the markers of a transaction.
//  2. After the first cut it kills and restarts a leader on the source, a leader on the target, and the mirror.
//  3. A switch must fail while clients run or a transaction is prepared, and then succeed. Before a promotion the
//     source is killed under load: at once, with the mirror, or one broker first. promote may be killed too and is then
//     repeated. It never gets --accept-torn.
//  4. Every transaction on the target must be whole or absent, every record at its offset, and the second stage's
//     offsets must match its outputs. A switch may lose nothing. A promotion may lose only what was acknowledged after
//     the last `status --wait` began.
//  5. All message ids are sent again, and the clients restart on the target. In the end every order there must have
//     exactly one invoice, debit and credit, and the state of Streams must match. A repeated takeover must rewind no
//     group, and `sekali check` must pass.
//
// The rounds pool/ share one source, and each mirrors it to a new node, kills the mirror and promotes. Two Java loops
// each use two transactional ids in turn, at different coordinators. One commits its offsets in the transaction, and
// the other after it. There are 20 rounds from sekali, and 20 from two Kafka brokers with a proxy that delays the
// markers of one. No input may be skipped or have two outputs.
//
// The printed table shows what each round has exercised. Twenty promotions fail if none of them had a transaction to
// commit, or none to abort.
//
//   - kills: kills of a node, the mirror, promote or the whole source
//   - copied, lost: inputs on the target after the takeover, and acknowledged ones after the last cut
//   - committed, aborted: open transactions that promote listed, without prepared ones
//   - resumed: copied orders that the stages had to finish on the target
//   - outputs, repeats: outputs in the end, and message ids that were sent again
//
// To choose rounds or another source:
//
//	make compat-mirror ARGS='-run kafka/promote-07 -keep'                        # one round, whose files stay
//	make compat-mirror ARGS='-run sekali/promote -promotions 100'
//	make compat-mirror ARGS="-run ^sekali/ -source $(packaging/released.sh)"    # from the latest release
//
// A failed round keeps its data, its logs, and round.log with each step and command. The moments of the kills are
// random. The librdkafka loop rests between transactions, because a version 1 producer that never does so prevents cuts
// of a Kafka source.
package main
