package latticedb;

import java.util.Locale;

/** The options of a transaction. A null level selects the session's default. */
public record TxOptions(Isolation isolation, boolean readOnly, Consistency consistency) {
  public static final TxOptions DEFAULT = new TxOptions(null, false, null);

  /** Returns a copy with this isolation level. */
  public TxOptions withIsolation(Isolation level) {
    return new TxOptions(level, readOnly, consistency);
  }

  /** Returns a copy with this consistency level for quorum tables. */
  public TxOptions withConsistency(Consistency level) {
    return new TxOptions(isolation, readOnly, level);
  }

  /** Returns a copy for a read-only transaction. */
  public TxOptions asReadOnly() {
    return new TxOptions(isolation, true, consistency);
  }

  /** Returns the statements that apply the options to an open transaction. */
  String statements() {
    String sql = readOnly ? "SET TRANSACTION READ ONLY;" : "";
    if (isolation != null) {
      sql += "SET TRANSACTION ISOLATION LEVEL " + isolation.name().replace('_', ' ') + ";";
    }
    if (consistency != null) {
      String level = consistency.name().toLowerCase(Locale.ROOT);
      sql += "SET LOCAL lattice.consistency = '" + level + "';";
    }
    return sql;
  }
}
