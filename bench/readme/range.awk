# Reads the pages of several runs, and prints the median and the range of the runs for each row.
BEGIN { FS = " *[|] *" }

# of is a side's figure in the current line.
function of(side,    cell) {
  cell = $column[side]
  sub(/ .*/, "", cell) # the range of a run's own rounds
  gsub(/,/, "", cell)
  return cell + 0
}

# add keeps the values of a figure sorted.
function add(figure, value,    i) {
  for (i = ++count[$2, figure]; i > 1 && values[$2, figure, i - 1] > value; i--)
    values[$2, figure, i] = values[$2, figure, i - 1]
  values[$2, figure, i] = value
}

function short(value,    text) {
  text = sprintf(value < 10 ? "%.2f" : value < 50 ? "%.1f" : "%.0f", value)
  return value < 1000 ? text : substr(text, 1, length(text) - 3) "," substr(text, length(text) - 2)
}

function spread(row, figure,    n, median) {
  n = count[row, figure]
  if (!n)
    return "–"
  if (n == 1)
    return short(values[row, figure, 1])
  median = (values[row, figure, int((n + 1) / 2)] + values[row, figure, int(n / 2) + 1]) / 2
  return short(median) " (" short(values[row, figure, 1]) "–" short(values[row, figure, n]) ")"
}

# table has a column for each of the figures, which are separated by bars.
function table(figures,    names, n, i, r, line) {
  n = split(figures, names, "|")
  line = "| row | runs |"
  for (i = 1; i <= n; i++)
    line = line " " names[i] " |"
  line = line "\n|---|---:|"
  for (i = 1; i <= n; i++)
    line = line "---:|"
  print line

  for (r = 1; r <= rowCount; r++) {
    line = "| " rows[r] " | " count[rows[r], "sekali"] " |"
    for (i = 1; i <= n; i++)
      line = line " " spread(rows[r], names[i]) " |"
    print line
  }
}

$2 == "" && $4 == "sekali" {
  for (i = 4; i < NF; i++)
    column[$i] = i
}
$3 == "records/s" || $3 == "payments/s" {
  if (!count[$2, "sekali"])
    rows[++rowCount] = $2
  add("sekali", of("sekali"))
  add("Kafka, defaults", of("kafka"))
  add("Kafka with fsync", of("kafka-flush"))
  add("against its defaults", of("sekali") / of("kafka"))
  add("against Kafka with fsync", of("sekali") / of("kafka-flush"))
}
$3 == "s of warm-up" { add($3, of("kafka")) }
$3 ~ /^rate at the end of the warm-up/ { add("rise at its end", of("kafka")) }
$3 == "cores in the JIT compiler" {
  add("compilers' cores, defaults", of("kafka"))
  add("compilers' cores, fsync", of("kafka-flush"))
}

END {
  print "The table gives records or payments a second, as the median and the range of separate runs. A ratio is taken within a run.\n"
  table("sekali|Kafka with fsync|Kafka, defaults|against Kafka with fsync|against its defaults")
  print "\nKafka was [warm](../README.md#warming-kafka-up) where the rise is at most 1.05, and its compilers took less than 0.1 cores"
  print "while it was measured. The rows `three` share their JVMs, so each also gains from the warm-ups above it.\n"
  table("s of warm-up|rise at its end|compilers' cores, defaults|compilers' cores, fsync")
}
