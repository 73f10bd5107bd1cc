package payments;

/** Another try would not help: the record is no payment, or the bank has declined it. */
class RejectedException extends RuntimeException {
  private static final long serialVersionUID = 1;

  RejectedException(String reason) {
    super(reason);
  }
}
