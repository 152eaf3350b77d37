/**
 * Static membership (KIP-345) for share groups, whose requests and stored records have no field for
 * an instance id. The member id carries it instead, so it also survives a coordinator failover.
 * ShareFetch limits a member id to 36 characters, hence a digest stands for the instance id.
 */
const staticIdPattern = /^naru:([\w-]{16}):[\w-]{12}$/

/**
 * @param instanceDigest A hash of the instance id, of at least 12 bytes.
 * @param nonce At least 9 random bytes, which distinguish the successive members of the instance.
 */
export function staticShareMemberId(instanceDigest: Buffer, nonce: Buffer): string {
  return `naru:${instanceDigest.toString('base64url', 0, 12)}:${nonce.toString('base64url', 0, 9)}`
}

/** Returns null for the id of an ordinary member. */
export function instanceIdOfShareMember(memberId: string): string | null {
  return staticIdPattern.exec(memberId)?.[1] ?? null
}
