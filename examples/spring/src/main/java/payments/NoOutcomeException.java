package payments;

/** The bank may have charged or not. Only another call with the same key is safe. */
class NoOutcomeException extends RuntimeException {
  private static final long serialVersionUID = 1;

  NoOutcomeException(String reason) {
    super(reason);
  }
}
