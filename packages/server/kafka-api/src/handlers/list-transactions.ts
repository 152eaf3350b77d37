import { compilePattern, validatePattern } from '@naru/group-coordinator'
import { isError, type KafkaError, kafkaErrors, type Result } from '@naru/model'
import { defineHandler } from '@naru/network'
import { onTransactionalId } from '@naru/pipeline'
import { apis, listedTransactions, type RequestOf } from '@naru/protocol'
import { type TransactionListing, transactionStates } from '@naru/transaction-coordinator'
import type { Ports } from '../ports.ts'

/** Includes Kafka's transient states, which match nothing. */
const knownStates = new Set([...transactionStates, 'Dead', 'PrepareEpochFence'])
/** A match takes time in proportion to this and to the length of the id, up to 32 KiB. */
const maxPatternSize = 256

/** Lists the transactional ids that this broker coordinates. Clients query every broker. */
export function listTransactions({
  transactions,
  executor,
  clock,
  access,
}: Pick<Ports, 'transactions' | 'executor' | 'clock' | 'access'>) {
  return defineHandler(apis.listTransactions, async (request, context) => {
    const matches = filterOf(request, clock.now())
    if (isError(matches)) return errorResponse(matches)
    const mayDescribe = (id: string) =>
      access?.allows(context, onTransactionalId('DESCRIBE', id)) ?? true
    const version = apis.listTransactions.responseVersion(context.apiVersion)
    const listed = await executor.list(listedTransactions.builder(version), (charge) =>
      transactions.list((listing) =>
        mayDescribe(listing.transactionalId) && matches(listing)
          ? charge(toEntry(listing))
          : undefined,
      ),
    )
    if (isError(listed)) return errorResponse(listed)
    return {
      errorCode: kafkaErrors.NONE.code,
      unknownStateFilters: request.stateFilters.filter((state) => !knownStates.has(state)),
      transactionStates: listed,
    }
  })
}

function filterOf(
  request: RequestOf<typeof apis.listTransactions>,
  nowMs: number,
): Result<(listing: TransactionListing) => boolean> {
  const { durationFilter, transactionalIdPattern: source } = request
  if (source && validatePattern(source, maxPatternSize) !== undefined) {
    return kafkaErrors.INVALID_REGULAR_EXPRESSION
  }
  const pattern = source ? compilePattern(source) : undefined
  const states = new Set(request.stateFilters)
  const producerIds = new Set(request.producerIdFilters)
  return ({ transactionalId, producerId, state, startTimestampMs }) =>
    (states.size === 0 || states.has(state)) &&
    (producerIds.size === 0 || producerIds.has(producerId)) &&
    (durationFilter < 0n || nowMs - startTimestampMs > durationFilter) &&
    (pattern?.matches(transactionalId) ?? true)
}

function toEntry({ transactionalId, producerId, state }: TransactionListing) {
  return { transactionalId, producerId, transactionState: state }
}

function errorResponse({ code }: KafkaError) {
  return { errorCode: code, unknownStateFilters: [], transactionStates: [] }
}
