package fetchsession

// Slots is how many sessions a cache holds: Kafka's max.incremental.fetch.session.cache.slots.
const Slots = sessionsMax
