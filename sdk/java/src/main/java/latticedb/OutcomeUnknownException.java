package latticedb;

import java.sql.SQLException;
import java.sql.SQLNonTransientException;

/** A write may or may not have committed. Check before repeating it. */
public final class OutcomeUnknownException extends SQLNonTransientException {
  private static final long serialVersionUID = 1;

  OutcomeUnknownException(SQLException cause) {
    super("the outcome of the transaction is unknown", "40003", cause);
  }
}
