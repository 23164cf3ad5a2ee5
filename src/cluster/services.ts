/**
 * The numbers of services that nodes ask each other for, in one place so that no two have the same.
 *
 * Not here: what they do.
 */
export const serviceSnapshot = 2
export const serviceTransaction = 3
export const serviceTableLocks = 4
export const serviceChanges = 5
export const serviceBroadcast = 6
export const serviceAdvisory = 7
export const serviceDecommission = 8
/** Which of some transactions have ended. */
export const serviceEnded = 9
/** Who waits for whom: for finding deadlocks that span nodes. */
export const serviceWaits = 10
/** Stores of event databases meet. */
export const serviceEvents = 11
/** Requests to a third node that the asker cannot reach. */
export const serviceRelay = 12
/** Reads, writes and repair of quorum tables. */
export const serviceQuorum = 13
/** Reports to region leaders and the controller, and votes on proposed nodes. */
export const servicePool = 17
/** Refills of identifier ranges. */
export const serviceIdentifiers = 18
/** Plan fragments and their rows. */
export const serviceExchange = 19
/** The route directory. */
export const serviceDirectory = 20
/** DDL and catalog leases, through a region leader. */
export const serviceRegion = 21
/** Lists and releases single strong table locks. */
export const serviceTableLockRegistry = 22
/** Confirmations and handbacks of shared logs. */
export const serviceSharedLogs = 26
