/** The Kafka protocol uses -1 for "no node". */
export function nodeIdOrNull(id: number): number | null {
  return id < 0 ? null : id
}
