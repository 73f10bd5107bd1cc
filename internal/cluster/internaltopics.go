package cluster

// TxnTopic has one partition for each shard of the transaction coordinator.
const TxnTopic = "__transaction_state"
