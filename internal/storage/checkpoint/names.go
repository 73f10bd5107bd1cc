package checkpoint

// DamageFile, at the top of a single node's data directory, lists the ranges of offsets that were found damaged. Unlike
// Kafka's checkpoints it is JSON, since a partition can have several entries. Package node/damage keeps it.
const DamageFile = "sekali.damaged"
