// Type-level tests: a violation fails tsc.
import { expectTypeOf, it } from 'vitest'
import type { Service } from './service.ts'

type Name = 'naru.admin.v1.OperationService'
type Returns<Response> = () => Promise<Response>
type Unary = {
  ListOperations: Returns<{ operations: []; nextPageToken: string }>
  GetOperation: Returns<{ operation: null }>
  CancelOperation: Returns<object>
}
type Streams = { WatchOperation: () => AsyncGenerator<{ operation: null }> }
type Candidate<U, S = Streams> = { name: Name; unary: U; streams: S }
type Without = Omit<Unary, 'ListOperations'>
type WithList<Handler> = Candidate<Without & { ListOperations: Handler }>

it('accepts a handler for every method', () => {
  expectTypeOf<Candidate<Unary>>().toExtend<Service<Name>>()
})

it('rejects a missing or misspelled handler', () => {
  type Misspelled = Without & { ListOperation: Unary['ListOperations'] }
  expectTypeOf<Candidate<Without>>().not.toExtend<Service<Name>>()
  expectTypeOf<Candidate<Misspelled>>().not.toExtend<Service<Name>>()
  expectTypeOf<{ name: Name; unary: Unary }>().not.toExtend<Service<Name>>()
})

it('rejects a unary handler for a streaming method', () => {
  expectTypeOf<Candidate<Unary, { WatchOperation: Unary['GetOperation'] }>>().not.toExtend<
    Service<Name>
  >()
})

it('rejects a response with a misspelled or mistyped field', () => {
  type Misspelled = Returns<{ operations: []; nextToken: string }>
  type Mistyped = Returns<{ operations: []; nextPageToken: number }>
  expectTypeOf<WithList<Misspelled>>().not.toExtend<Service<Name>>()
  expectTypeOf<WithList<Mistyped>>().not.toExtend<Service<Name>>()
})

it('rejects a handler that reads an unknown request field', () => {
  type Handler = (request: { limit: number }) => ReturnType<Unary['ListOperations']>
  expectTypeOf<WithList<Handler>>().not.toExtend<Service<Name>>()
})
