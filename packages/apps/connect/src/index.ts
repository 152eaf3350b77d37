export { catalog } from './plugins/catalog.ts'
