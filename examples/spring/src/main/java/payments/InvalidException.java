package payments;

/** The text is no payment. */
class InvalidException extends RuntimeException {
  private static final long serialVersionUID = 1;

  InvalidException(String reason) {
    super(reason);
  }
}
