package main

// row is one payment service. Its commands are those of a shell in the root of the checkout, with the environment
// of examples/README.md and the variables of run.sh.
type row struct {
	name   string
	topics string // creates them
	sender string
	worker string

	queue  bool // the worker takes jobs of a queue
	group  bool // the worker is a member of a consumer group
	static bool // with a group.instance.id
	fences bool // it fences its last run before it reads

	callsFirst bool // it has no open transaction while it waits for the bank
	buffers    bool // it has one, but sends the results only with the commit

	idSuffix string // what its transactional id has after GROUP-INSTANCE

	ledgerIDs bool // give the ledger a window, which topics has not done
	keepsID   bool // send a declined payment back unchanged

	only  string // the one fault that it meets, if not all
	omits string // a setting that the programs of clients/ leave out, which they get as WITHOUT
	lacks *lack  // nil if the service must be exact
}

// lack is a line of the table in docs/clients.md: without what it needs, a service comes to harm.
type lack struct {
	need string
	harm error
}

const (
	clients = "compat/gauntlet/clients/"
	topics  = "sh examples/python/topics.sh"
	jvm     = "java -Xmx128m -XX:TieredStopAtLevel=1 -XX:+UseSerialGC -XX:-UsePerfData "
	boot    = jvm + "payments.Application --spring.profiles.active="
)

// sendBackScript takes a topic and a sender's command.
const sendBackScript = "sh examples/python/send-back.sh"

// The settings without which a consumer begins at the end of a partition.
const (
	earliest      = "auto.offset.reset=earliest"
	fromBeginning = "fromBeginning: true"
)

// member is a service whose one program takes the argument send or worker.
func member(name, program string) row {
	return row{name: name, topics: topics, sender: program + " send", worker: program + " worker",
		group: true, fences: true}
}

func (r row) asQueue(worker string) row {
	return row{name: r.name + "-queue", topics: r.topics + " queue", sender: r.sender, worker: worker,
		queue: true, callsFirst: true}
}

// omitting returns a row that meets one fault without a precaution, for which the broker must make up.
func (r row) omitting(suffix, precaution, fault string) row {
	r.name += "-" + suffix
	r.only = fault
	r.omits = precaution
	return r
}

// without returns a row that meets one fault without something that it needs, and so must come to harm.
func (r row) without(suffix, need, fault string, harm error) row {
	r = r.omitting(suffix, need, fault)
	r.lacks = &lack{need, harm}
	return r
}

func (r row) withWorker(worker string) row {
	r.worker = worker
	return r
}

func rows() []row {
	python := row{name: "python", topics: topics, group: true, static: true, fences: true,
		sender: "python3 examples/python/send.py", worker: "python3 examples/python/worker.py"}
	spring := row{name: "spring", topics: "sh examples/spring/topics.sh", group: true, static: true, fences: true,
		callsFirst: true, idSuffix: "-0", sender: boot + "send", worker: boot + "worker"}
	kafkajs := row{name: "kafkajs", topics: "sh examples/javascript/topics.sh", group: true, fences: true,
		sender: `node "$JAVASCRIPT/send.js"`, worker: `node "$JAVASCRIPT/worker.js"`}
	golang := row{name: "go", topics: "payments topics", sender: "payments send", worker: "payments worker",
		buffers: true}

	listener := spring.withWorker(jvm + "payments.RecordListener")
	listener.callsFirst = false
	springDefaults := listener.omitting("defaults", "stopContainerWhenFenced", "timeout")
	listener.name = "spring-records"
	listener.only = "timeout"

	killedListener := listener
	killedListener.name += "-kill"
	killedListener.only = "kill"

	java := member("java", jvm+"payments.Plain")
	confluentJS := member("confluent-js", `node "$JAVASCRIPT/confluent.js"`)
	sarama := member("sarama", "clients sarama")
	franz := member("franz-go", "clients franz-go")

	kafkaPython := member("kafka-python", "python3 "+clients+"with_kafka_python.py")

	aiokafka := member("aiokafka", "python3 "+clients+"with_aiokafka.py")
	aiokafkaNoIDs := aiokafka.omitting("no-ids", "message-id", "pause")
	aiokafkaSlowJoin := aiokafka.omitting("slow-join", "message-id", slowJoin)
	aiokafka.ledgerIDs = true

	pythonWithout := python.withWorker("python3 " + clients + "confluent_without.py")
	sameID := python.without("same-id", "message-id", "send back", errLost)
	sameID.keepsID = true

	kafkajsLoop := kafkajs.withWorker(`node "$JAVASCRIPT/loop.js"`)
	kafkajsMoved := kafkajs
	kafkajsMoved.name += "-moved-leader"
	kafkajsMoved.only = movedLeader

	springLatest := spring.withWorker(spring.worker + " --spring.kafka.consumer.auto-offset-reset=latest")
	springLargePolls := spring.withWorker(spring.worker + " --spring.kafka.consumer.max-poll-records=500")

	pythonQueue := python.asQueue("python3 examples/python/queue_worker.py")
	springQueue := spring.asQueue(boot + "queue")
	goQueue := golang.asQueue("payments queue")

	barePython := "python3 " + clients + "bare.py "
	bareJavaScript := `node "$JAVASCRIPT/bare.js" `

	return []row{
		bareRow("python", barePython+"confluent-kafka"), bareRow("aiokafka", barePython+"aiokafka"),
		bareRow("kafka-python", barePython+"kafka-python"),
		bareRow("java", jvm+"payments.BareJava"), bareRow("spring", jvm+"payments.BareSpring"),
		bareRow("kafkajs", bareJavaScript+"kafkajs"), bareRow("confluent-js", bareJavaScript+"confluent"),
		bareRow("sarama", "clients bare sarama"), bareRow("franz-go", "clients bare franz-go"),
		bareRow("kafka-go", "clients bare kafka-go"), bareRow("go", "clients bare sekali"),

		python, pythonQueue, spring, springQueue, listener, killedListener, golang, goQueue,
		kafkajs, kafkajsMoved, aiokafka, kafkaPython, java, sarama, franz, confluentJS,

		python.againstBank(), springLargePolls.againstBank(), golang.againstBank(), kafkajs.againstBank(),
		pythonQueue.againstBank(), springQueue.againstBank(), goQueue.againstBank(),

		pythonWithout.resuming(earliest), aiokafka.resuming(earliest), kafkaPython.resuming(earliest),
		java.resuming(earliest), springLatest.resuming(""),
		kafkajsLoop.resuming(fromBeginning), confluentJS.resuming(fromBeginning),
		sarama.resuming(earliest), franz.resuming(earliest), golang.resuming(""),

		springDefaults, aiokafkaNoIDs, aiokafkaSlowJoin, franz.omitting("loop", "SessionTimeout", crashUnderLoad),
		kafkaPython.omitting("group-id", "group_metadata()", "pause"),
		sarama.omitting("group-id", "AddOffsetsToTxnWithGroupMetadata", "pause"),

		pythonWithout.without("latest", earliest, "start", errLost),
		pythonWithout.without("auto-commit", "enable.auto.commit=false", "timeout", errLost),
		java.without("uncommitted", "isolation.level=read_committed", "start", errUnowed),
		kafkajsLoop.without("no-ids", "message-id", "pause", errDoubled),
		confluentJS.without("latest", fromBeginning, "start", errLost),
		franz.without("late-fence", "ProducerID", "takeover", errUnfenced),
		aiokafka.without("conflict", "AIOKafkaProducer", "repeat", errStuck),
		kafkaPython.without("conflict", "KafkaProducer", "repeat", errStuck),
		sameID,
	}
}
