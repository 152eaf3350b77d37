export { directoryOfBroker, idOf, TestCluster } from './cluster.ts'
