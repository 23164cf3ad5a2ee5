package examples;

import static latticedb.TxOptions.DEFAULT;

import java.sql.PreparedStatement;
import java.sql.SQLException;
import java.util.List;
import latticedb.Client;
import latticedb.Isolation;
import latticedb.Options;
import latticedb.OutcomeUnknownException;

/** Moves money between two accounts. */
public final class Transfer {
  /** Takes a URL such as jdbc:postgresql://127.0.0.1:7432/lattice. */
  public static void main(String[] args) throws SQLException {
    try (Client db = new Client(args[0], Options.DEFAULT)) {
      db.execute(DEFAULT, "create table wallet (id int primary key, balance int not null)");
      db.bulkInsert(
          DEFAULT, "wallet", List.of("id", "balance"), List.of(List.of(1, 100), List.of(2, 100)));
      String sql = "update wallet set balance = balance + ? where id = ?";
      try {
        db.transaction(
            DEFAULT.withIsolation(Isolation.SERIALIZABLE),
            tx -> {
              try (PreparedStatement update = tx.prepareStatement(sql)) {
                for (int id = 1; id <= 2; id++) {
                  update.setInt(1, id == 1 ? -30 : 30);
                  update.setInt(2, id);
                  update.addBatch();
                }
                return update.executeBatch();
              }
            });
      } catch (OutcomeUnknownException _) {
        System.out.println("check the balances before repeating the transfer");
      }
      List<Integer> balances =
          db.query(DEFAULT, row -> row.getInt(1), "select balance from wallet where id = ?", 2);
      System.out.println("balance: " + balances.getFirst());
      db.execute(DEFAULT, "drop table wallet");
    }
  }
}
