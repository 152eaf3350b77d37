/**
 * The session file records how the last process using a log directory shut down, and under which
 * broker epoch. The session is replaced only after a registration commits, so a crash before that
 * cannot mask an earlier unclean shutdown. Each process records its incarnation id before
 * registering, so that its successor can recognize that registration.
 */
import type { FileSystem } from '@naru/base'
import { replaceFile } from '@naru/log'
import type { BrokerImage, ShutdownKind } from '@naru/metadata'

const fileName = 'session.json'
/** The key of the registration attempts in the file format. */
const attemptsKey = 'applicants'
/** Only the most recent registration attempts are kept. */
const maxAttempts = 32

export interface Session {
  readonly brokerEpoch: bigint
  /** The kernel's boot id. Unflushed data is lost if it changes. */
  readonly bootId: string
  readonly incarnationId: string
  /** Whether the process shut down cleanly. */
  readonly isClean: boolean
  /** Incarnation ids of later registration attempts. Those processes wrote no log data. */
  readonly [attemptsKey]?: readonly string[]
}

export async function writeSession(
  fileSystem: FileSystem,
  directory: string,
  session: Session,
): Promise<void> {
  const text = JSON.stringify({ ...session, brokerEpoch: String(session.brokerEpoch) })
  await replaceFile(fileSystem, `${directory}/${fileName}`, Buffer.from(`${text}\n`))
}

/** A process that is about to register, and its broker's current registration. */
export interface RegistrationAttempt {
  readonly bootId: string
  readonly incarnationId: string
  readonly registered: BrokerImage | undefined
}

/**
 * Returns the directory's last shutdown kind and broker epoch (-1 if unknown). Also records this
 * incarnation, in case it crashes between registering and writing its session.
 */
export async function recordRegistrationAttempt(
  fileSystem: FileSystem,
  directory: string,
  { bootId, incarnationId, registered }: RegistrationAttempt,
): Promise<{ readonly shutdownKind: ShutdownKind; readonly brokerEpoch: bigint }> {
  const session = await readSession(fileSystem, directory)
  if (session === undefined) return { shutdownKind: 'unknown', brokerEpoch: -1n }
  const earlierAttempts = session[attemptsKey] ?? []
  const others = earlierAttempts.filter((id) => id !== incarnationId)
  const attempts = [...others, incarnationId].slice(-maxAttempts)
  await writeSession(fileSystem, directory, { ...session, [attemptsKey]: attempts })
  const isEarlierAttempt =
    registered !== undefined && earlierAttempts.includes(registered.incarnationId)
  const { brokerEpoch } = isEarlierAttempt ? registered : session
  if (session.isClean) return { shutdownKind: 'clean', brokerEpoch }
  const isSameBoot = bootId !== '' && session.bootId === bootId
  return { shutdownKind: isSameBoot ? 'process-crash' : 'os-crash', brokerEpoch }
}

async function readSession(
  fileSystem: FileSystem,
  directory: string,
): Promise<Session | undefined> {
  const path = `${directory}/${fileName}`
  if ((await fileSystem.stat(path)) === undefined) return undefined
  try {
    const parsed: unknown = JSON.parse((await fileSystem.readFile(path)).toString('utf8'))
    return isSession(parsed) ? { ...parsed, brokerEpoch: BigInt(parsed.brokerEpoch) } : undefined
  } catch (error) {
    // A corrupt file is treated as missing.
    if (error instanceof SyntaxError) return undefined
    throw error
  }
}

function isSession(
  value: unknown,
): value is Omit<Session, 'brokerEpoch'> & { brokerEpoch: string } {
  if (typeof value !== 'object' || value === null) return false
  const {
    brokerEpoch,
    bootId,
    incarnationId,
    isClean,
    [attemptsKey]: attempts,
  } = value as Record<string, unknown>
  const isEpoch = typeof brokerEpoch === 'string' && /^\d{1,19}$/.test(brokerEpoch)
  return (
    isEpoch &&
    typeof bootId === 'string' &&
    typeof incarnationId === 'string' &&
    typeof isClean === 'boolean' &&
    (attempts === undefined || Array.isArray(attempts))
  )
}
