/** An assignment strategy of a member, with its metadata for the leader. */
export interface MemberProtocol {
  readonly name: string
  readonly metadata: Buffer
}
