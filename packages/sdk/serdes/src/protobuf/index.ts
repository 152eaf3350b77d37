/** The message types of a file, for code that maps them to another model. */
export { indexesOf, readMessageType, writeIndexes } from './message-indexes.ts'
export { allMessages, loadProtoFile } from './proto-file.ts'
