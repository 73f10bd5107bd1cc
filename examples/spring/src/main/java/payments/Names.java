package payments;

import org.springframework.boot.context.properties.ConfigurationProperties;

/** The topics and the queue, from application.yaml. */
@ConfigurationProperties("names")
record Names(
    String payments,
    String ledger,
    String failed,
    String unresolved,
    String invalid,
    String paid,
    String queue) {}
