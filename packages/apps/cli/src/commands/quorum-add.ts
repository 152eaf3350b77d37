import { printRows, successLine, usageError, type View } from '@naru/cli-kit'
import { type ChangeOptions, withClient } from '@naru/cli-kit/client'
import { type Endpoint, type QuorumView } from '@naru/client'
import { brokerError } from '@naru/client/internal'
import { kafkaErrors } from '@naru/model'

export interface AddOptions extends ChangeOptions {
  /** Defaults to the directory id that the node reports as an observer. */
  readonly directoryId?: string
  readonly endpoint?: readonly Endpoint[]
}

interface Addition {
  readonly id: number
  readonly directoryId: string
  readonly voters: readonly number[]
}

export const view: View<Addition> = {
  kind: 'VoterAddition',
  name: ({ id }) => String(id),
  fields: [
    { name: 'id', type: 'int32', value: ({ id }) => id },
    { name: 'directoryId', type: 'string', value: ({ directoryId }) => directoryId },
    { name: 'voters', type: 'int32[]', value: ({ voters }) => voters },
  ],
}

export function run(id: number, options: AddOptions): Promise<void> {
  const { format, dryRun: isDryRun = false, endpoint = [] } = options
  return withClient(options, `add voter ${id}`, async ({ admin }) => {
    const quorum = await admin.cluster.quorum()
    const directoryId = options.directoryId ?? directoryOf(id, quorum)
    const voters = new Set([...quorum.voters.map(({ nodeId }) => nodeId), id])
    if (!isDryRun) await admin.cluster.addVoter({ nodeId: id, directoryId }, endpoint)
    const row = { id, directoryId, voters: [...voters].sort((a, b) => a - b) }
    const text = () => formatText(row, isDryRun)
    await printRows(view, [row], { format, text, document: { applied: !isDryRun } })
  })
}

function directoryOf(id: number, { voters, observers }: QuorumView): string {
  const observer = observers.find(({ nodeId }) => nodeId === id)
  if (observer?.directoryId !== undefined) return observer.directoryId
  if (voters.some(({ nodeId }) => nodeId === id)) {
    throw brokerError(kafkaErrors.DUPLICATE_VOTER, `add voter ${id}`, {
      message: `node ${id} is already a voter`,
    })
  }
  const observerIds = observers.map(({ nodeId }) => nodeId).join(', ')
  const hint =
    observerIds === ''
      ? `Start node ${id} as an observer first, or specify --directory-id`
      : `Current observers: ${observerIds}. To add node ${id} anyway, specify --directory-id`
  throw usageError(`Cannot add voter ${id}: node ${id} is not an observer of the quorum`, hint)
}

function formatText({ id, directoryId, voters }: Addition, isDryRun: boolean): string {
  const subject = `voter ${id} · directory ${directoryId}`
  const head = isDryRun ? `would add ${subject}\n` : successLine(`added ${subject}`)
  return `${head}  voters ${voters.join(', ')}\n`
}
