package latticedb;

/** How many replicas of a quorum table must respond. */
public enum Consistency {
  ONE,
  TWO,
  QUORUM,
  LOCAL_QUORUM,
  ALL
}
