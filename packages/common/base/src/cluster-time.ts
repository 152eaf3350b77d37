/**
 * A broker's wall clock, checked against those of the other brokers. Whatever dates a record or
 * deletes data by age reads this instead of `Clock.now`.
 */
export interface ClusterTime {
  /** The time to give a record. Undefined while this broker's clock is far from the majority's. */
  recordTimeMs(): number | undefined
  /**
   * The time against which to measure ages before a deletion. It is `-Infinity`, so that nothing is
   * old, unless the other brokers confirm this broker's clock.
   */
  expiryTimeMs(): number
}
