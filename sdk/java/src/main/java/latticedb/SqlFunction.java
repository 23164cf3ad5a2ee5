package latticedb;

import java.sql.SQLException;

/** A transaction body or a row mapper. */
@FunctionalInterface
public interface SqlFunction<A, R> {
  /** Computes the result. */
  R apply(A argument) throws SQLException;
}
