/**
 * What is kept in the replicated log and in backups: Apache Aurora's names and field ids. A number that is missing was
 * used by an older version: never use it again.
 */
include "api.thrift"

namespace py gen.apache.aurora.storage

struct SaveFrameworkId {
  1: string id
  /** Signs the URLs of tasks' files. Unset: the stored one stays. Not in Aurora, which skips it. */
  20: optional string filesKey
}

struct SaveCronJob {
  2: api.JobConfiguration jobConfig
  /** When the template was saved; catch-up starts there. Not in Aurora, which skips it. */
  20: optional i64 savedMs
}

/** Of a cron job. */
struct RemoveJob {
  2: api.JobKey jobKey
}

struct SaveTasks {
  1: set<api.ScheduledTask> tasks
}

/** The answer to a call with an Idempotency-Key, for its repetition. */
struct KeptAnswer {
  1: string key
  2: i64 timestampMs
  /** A hash of the call. */
  3: i64 request
  /** An api.Response in Thrift's binary protocol. */
  4: binary response
}

enum VersionOrigin {
  /** Releases up to 0.3.0 do not store it. */
  UNKNOWN = 0,
  DEPLOYMENT = 1,
  REVERT = 2
}

/** What the name of a Docker image stands for in one version of a job. See core/record/images.h. */
struct ResolvedImage {
  1: optional string id
  /** In the registry of the name. Unset if the image did not come from there. */
  2: optional string digest
  /** Only release 0.10 writes and reads these two. */
  3: optional string lostId
  4: optional string restartId
}

/** See core/store/job_versions.h. */
struct StoredJobVersion {
  1: api.JobVersion info
  2: api.JobConfiguration job
  3: optional api.JobUpdateSettings settings
  /** The options of its update. */
  4: optional set<api.Metadata> metadata
  /** The version that was running before it, and with how many instances. 0: unknown. */
  5: optional i32 replaced
  6: optional i32 replacedInstances
  7: optional VersionOrigin origin
  /** A token that may not deploy to the whole role has made it, so it preempts nothing in other environments. */
  20: optional bool isConfined
  24: optional ResolvedImage image
}

enum JobKind {
  SERVICE = 0,
  BATCH = 1,
  CRON = 2
}

enum JobGoal {
  /** Also a batch job whose run has completed. */
  RUNNING = 0,
  STOPPED = 1,
  /** Killed or descheduled. */
  ENDED = 2
}

struct StoredRun {
  /** Of an open run: the outcome if its remaining instances succeed. */
  1: api.JobReason outcome
  2: bool isOpen
  3: i64 startedMs
  4: i64 finishedMs
  5: i32 release
  6: i32 skipped
  7: optional api.TaskExit lastExit
  /** The next run is due, and waits until it can replace this one. */
  8: optional bool successorWaits
}

/** The fields of JobRecord that an update replaces, for a job that was stopped or had ended. */
struct IdleJob {
  1: JobGoal goal
  2: JobKind kind
  3: i32 release
  4: i32 instances
  5: optional list<api.Range> instanceIds
  6: optional api.JobConfiguration stopped
}

/** Which tasks of an update must pass the whole watch. The others need only to start well. */
enum ReleaseWatch {
  /** All, and the update is no part of a release. */
  NO_RELEASE = 0,
  EACH_TASK = 1,
  FIRST_TASK = 2,
  /** The version has passed in an earlier release. */
  NO_TASK = 3
}

/** See core/record/record.h. */
struct JobRecord {
  1: api.JobKey key
  /** Unset in the operation that removes the record. */
  2: optional JobGoal goal
  3: JobKind kind
  /** The number of a StoredJobVersion; 0: there is none. */
  4: i32 release
  5: i32 instances
  /** When the goal was last set. */
  6: i64 changedMs
  /** What a stopped job starts as. Releases that keep no records prune the versions of a job without tasks. */
  7: optional api.JobConfiguration stopped
  /** The latest version and the latest creation of tasks that the record knows of. Later ones make it outdated. */
  8: i32 newestRelease
  9: i64 newestReleaseMs
  10: i64 launchedMs
  11: set<i32> availableReleases
  /** Newest first. */
  12: list<StoredRun> runs
  /** The verdict that was last announced as an event. */
  13: optional api.JobState state
  14: optional api.JobReason reason
  /** Its size before users began to kill single instances; 0: none was killed since the size was last set. */
  15: i32 instancesBeforeKills
  /** Of a service, in ascending order; unset: 0 to instances - 1. With perAgent, those that it had when it was killed. */
  16: optional list<api.Range> instanceIds
  /** The same for instancesBeforeKills. */
  17: optional list<api.Range> instanceIdsBeforeKills
  /** Set during an update of a job that had no instances. It returns to this state if the update leaves none. */
  18: optional IdleJob beforeUpdate
  /** Its release has one instance per agent. `instances` is then 1. */
  20: optional bool perAgent
  /** Of such a job: every instance should have the release, which is not so after an update has stopped halfway. */
  21: optional bool converges
  /** Of such a job: when a client last killed some of its instances. */
  22: optional i64 killedMs
  /** Newest first. */
  23: optional list<api.JobRestart> restarts
  /** The plan of its last update found room for the extras beside all instances. */
  24: optional bool updateKeepsSize
  /** The versions that releases have made which have not succeeded. */
  30: optional set<i32> failedVersions
  /** With the goal STOPPED: scaleJob has stopped it. */
  31: optional bool scaledToZero
  /** Of its last update. */
  32: optional ReleaseWatch releaseWatch
  /** The size that a user has chosen without a file, and that a revert keeps. -1: none. 0: release 0.11 has not said. */
  33: optional i32 chosenInstances
}

struct SaveJobRecord {
  1: JobRecord record
  2: i64 timestampMs
  /** Set if the change is an event: the reason of the new verdict in words, or empty for a removal. */
  3: optional string announcement
}

/** See core/store/secret_records.h. */
struct StoredSecret {
  1: string role
  2: string name
  /** When its value was last set, and by whom. Each new value has a later time. */
  3: i64 changedMs
  4: string user
  5: string keyId
  /** See admin/server/config/secret_keys.h. Unset in the operation that removes the secret. */
  6: optional binary ciphertext
  /** Unset: it serves the whole role. */
  7: optional string environment
}

/** See core/tokens/tokens.h. */
struct StoredToken {
  1: api.Token token
  2: string hash
  /** Of the last tokens that had this name, the newest first. */
  3: list<string> earlierHashes
}

/** See core/platform/backup/offsite/README.md. */
struct StoredRepository {
  1: string clusterId
  /** restic's id of the repository that was last opened. */
  3: optional string id
  /** Digests of the locations at which a repository has existed, oldest first. */
  4: list<string> locations
  /** By backupOffsite, until each item has its own request. */
  5: optional bool requested
  6: optional i64 prunedMs
  /** Of removing old copies or their data. */
  7: optional string cleanupError
  8: optional i64 cleanupFailedMs
  9: optional i64 cleanupFailingSinceMs
  /** Until then, no directory is copied merely because a volume was. */
  10: optional i64 followerRestsUntilMs
}

struct StoredOffsiteItem {
  1: api.OffsiteItem item
  /** The schedule, which is "" after each run and unset without one, and since when it has applied. */
  2: optional string cron
  3: optional i64 scheduledSinceMs
  /** Scheduled times up to this one need no further attempt. */
  4: optional i64 servedMs
  /** A user wants a backup now. */
  5: optional api.BackupMode request
  6: optional i64 requestedMs
  7: optional bool isRunning
  /** Attempts since the last success. */
  8: optional i32 failures
  9: optional i64 failedMs
  10: optional i64 failingSinceMs
  /** Of the newest copy. */
  11: optional string series
  12: optional string repositoryId
  /** Older copies have not been looked at since. */
  13: optional bool needsRetention
  14: optional i64 verifyAttemptMs
  /** The end of the first successful run that no copy has followed. */
  15: optional i64 uncopiedRunMs
  /** Since when releases have put the backup off, and how many of its dumps they have aborted. */
  16: optional i64 putOffMs
  17: optional i32 aborts
  /** The start of the last import or switch that has replaced the data, and when the copy that follows it is due. */
  18: optional i64 replacedMs
  19: optional i64 extraDueMs
  /** When the next rehearsal is due. 0: now. */
  20: optional i64 rehearsalDueMs
  /** Since when it has had dumps that must be rehearsed. */
  21: optional i64 dumpedSinceMs
  /** The files that the load of the newest dump must bring back: mesos/agent/transfer/census.h. */
  22: optional binary dumpedDirectories
  /** The newest copy and its series, if that copy is incomplete. All other fields describe the newest whole one. */
  23: optional string incompleteCopyId
  24: optional string incompleteSeries
  /** Of a directory: the digest of the listing of its newest copy. 0: unknown. */
  25: optional i64 listing
  /** Of a directory: the end of the last scheduled backup in its environment, if no copy has followed that. */
  26: optional i64 rowsCopiedMs
}

/** See core/platform/network/certificates/README.md. */
struct StoredCertificate {
  // What has been obtained.
  1: optional api.CertificateSource source
  2: optional string origin
  3: optional string fingerprint
  4: optional i64 validFromMs
  5: optional i64 validUntilMs
  /** Only for the own CA. */
  6: optional string publicPem

  // The attempts to obtain the next one.
  7: optional string attemptedOrigin
  /** Orders since the last success, including one that runs. */
  8: optional i32 attempts
  9: optional i64 nextAttemptMs
  10: optional string error
  11: optional i64 failingSinceMs
  /** By renewCertificate. */
  12: optional bool requested
  /** When a probe has last shortened a pause. */
  13: optional i64 hastenedMs
  // Release 0.10.0 has stored a field 14.
}

/** A receiver of -notify_config has been told that this problem began, and not yet that it ended. */
struct NotifiedProblem {
  /** A hash of its settings. */
  1: i32 receiver
  2: string id
  3: string path
}

struct NotifiedProblems {
  1: list<NotifiedProblem> problems
}

enum OperationState {
  ACTIVE = 0,
  SUCCEEDED = 1,
  FAILED = 2
}

/** A Mesos task that an operation has launched, and that has not been reported terminal. */
struct OperationTask {
  1: string id
  2: string agentId
  3: string host
  4: i64 milliCpus
  5: i64 ramMb
  6: i64 diskMb
}

/** Work with steps: core/operation/operation.h. */
struct Operation {
  1: string id
  /** Unset in the record that removes it. */
  2: optional OperationState state
  3: i64 changedMs
  4: list<OperationTask> tasks
  /** The part of its feature. Each feature has a field of its own. */
  10: optional api.VolumeTransfer transfer
  /** The application whose active release it executes. */
  11: optional api.JobKey application
  /** The application that it destroys. */
  20: optional api.JobKey destroyed
  /** The job whose image it pulls. */
  24: optional api.JobKey pullsFor
}

/** See core/platform/apps/release/README.md. The numbers are those of releases; 0: none. */
struct StoredApplication {
  1: api.JobKey key
  /** Those that are stored, oldest first. */
  2: list<i32> releases
  3: i32 current
  4: i32 active
  5: i32 queued
  /** Its failure is a problem. */
  6: i32 failed
  /** A later release than `current` has ended without a complete rollback. */
  7: bool isMixed
  /** Each has an ApplicationMember. */
  8: list<string> jobNames
  /** Set while it is being destroyed. */
  20: optional api.Destruction destruction
  /** Why and when its destruction has failed. A further release or destruction clears this. */
  21: optional string destructionError
  22: optional i64 destructionFailedMs
}

struct StoredRelease {
  1: api.Release info
  /** Equal requests have the same. */
  2: i64 digest
  /** What a revert restores while this is the application's release. */
  3: i32 predecessor
  /** Its author may deploy every job of the role, and so take requests from another environment. */
  15: optional bool deploysWholeRole
  /** Its services and cron jobs have the configs and the images of its predecessor. */
  16: optional bool equalsPredecessor
}

struct ApplicationMember {
  1: api.JobKey application
  /** The last release that has started the job when it did not run. */
  2: i32 startedBy
  /** A file without the job has been run after this release, and has changed nothing, so no release records it. */
  3: optional i32 leftAfter
}

struct RouteClaim {
  1: string path
  2: api.JobKey job
  /** It moves to the front when the job can serve it. */
  3: optional bool takesOver
  /** Since when the job's environment has claimed these requests. Unset in claims of releases up to 0.7.0. */
  4: optional i64 sinceMs
}

/** See core/platform/network/routes/routes.h. */
struct RouteHost {
  1: string role
  /** The role's first claim of a path has it. */
  2: list<RouteClaim> claims
}

/** See core/platform/network/routes/passwords.h. */
struct RoutePassword {
  1: string path
  2: string secret
  /** It has named the secret. */
  3: api.JobKey job
  /** Only in JobAccess. */
  4: optional string port
  /** Release 0.10.0 has stored its route, and let no other route inherit it. */
  5: optional bool isAdopted
  /** The job whose AccessChange ends it. */
  6: optional api.JobKey endedBy
  /** That change is in effect, but may still be rolled back. */
  7: optional bool isLifted
}

struct HostPasswords {
  1: string role
  2: list<RoutePassword> passwords
}

enum Openness {
  /** The route has the passwords that cover it. It is not stored. */
  INHERITS = 0,
  OPEN = 1,
  /** It is open while the job's AccessChange is in effect. */
  OPENING = 2,
  /** It was open under release 0.10.0, so adopted passwords leave it open. */
  UNDECIDED = 3
}

struct OpenRoute {
  1: string host
  2: string path
  3: Openness openness
}

/** The deployment of a file, until it has succeeded or failed. */
struct AccessChange {
  /** Set if it is a release. */
  1: optional api.JobKey application
  /** Otherwise its update, if it has one. */
  2: optional string updateId
  /** The job's old and new hosts that have passwords. */
  3: list<string> hosts
  /** The release has replaced all its services. */
  4: optional bool isInEffect
}

struct JobAccess {
  1: api.JobKey job
  2: list<RoutePassword> passwords
  3: list<OpenRoute> openRoutes
  4: optional AccessChange change
}

/** See core/placement/fit/kept_ports.h. */
struct KeptPort {
  1: api.JobKey job
  2: i32 instance
  3: string host
  4: i32 port
}

/** See core/placement/fit/freed_ports.h. */
struct FreedPort {
  1: api.JobKey job
  2: string host
  3: i32 port
  4: i64 begunMs
  5: i64 freedMs
}

/** See core/platform/network/addresses/addresses.h. */
struct StoredAddress {
  1: api.JobKey job
  2: string address
  /** Since when the job no longer needs it. */
  3: optional i64 freedMs
  /** Counts only if the key of the record ends with it: the address is that of this instance. */
  4: optional i32 instance
}

/** Below 24. */
enum RecordKind {
  APPLICATION = 0,
  RELEASE = 1,
  RELEASE_REQUEST = 2,
  APPLICATION_MEMBER = 3,

  TOKEN = 4,
  ENVIRONMENT_SECRET = 5,
  DELETED_SECRET = 6,

  SHARED_DIRECTORY = 13,
  RESTORE = 14,

  JOB_ADDRESS = 15,

  ROUTE_HOST = 7,
  EDGE = 8,
  CERTIFICATE = 9,
  SECRET_CERTIFICATE = 10,
  CERTIFICATE_ISSUER = 11,
  HOST_PASSWORDS = 20,
  JOB_ACCESS = 21,

  KEPT_PORT = 22,
  FREED_PORT = 23,

  OFFSITE = 12
}

/** See core/store/feature_records.h. */
struct FeatureRecord {
  1: RecordKind kind
  2: string key
  /** Set in the operation that removes it. */
  3: optional bool removed
  // Each kind has a field of its own. 10 to 19: applications.
  10: optional StoredApplication application
  11: optional StoredRelease release
  12: optional api.ReleaseRequest releaseRequest
  13: optional ApplicationMember member

  // 20 to 29: tokens.
  20: optional StoredToken token
  21: optional StoredSecret environmentSecret
  /** Of a DELETED_SECRET, which is in `sealed`. */
  22: optional i64 expiresMs
  /** Of the kept values of one secret, restoreSecret takes that with the highest. */
  23: optional i64 rank

  // 50 to 54: core/volumes/restore.h.
  50: optional api.Restore restore
  // 45 to 49: shared directories.
  45: optional api.SharedDirectory sharedDirectory

  // 60 to 64: addresses of jobs.
  60: optional StoredAddress jobAddress

  // 70 to 74: placement.
  70: optional KeptPort keptPort
  71: optional FreedPort freedPort

  // 30 to 39: routes.
  30: optional RouteHost routeHost
  31: optional api.Edge edge
  32: optional HostPasswords hostPasswords
  33: optional JobAccess jobAccess
  35: optional StoredCertificate certificate
  /** See core/store/sealed_records.h. */
  36: optional StoredSecret sealed

  // 40 to 49: off-site copies.
  40: optional StoredRepository repository
  41: optional StoredOffsiteItem offsiteItem
}

struct RemoveTasks {
  1: set<string> taskIds
  /** Not in Aurora, which skips it. An operation that carries an answer removes no tasks. */
  2: optional KeptAnswer answer
  /** Carried in the same way as an answer. */
  3: optional StoredJobVersion jobVersion
  4: optional SaveJobRecord jobRecord
  5: optional api.PersistentVolume volume
  6: optional StoredSecret secret
  /** Its record is removed: core/placement/agents/absent_hosts.c. */
  7: optional string forgottenHost
  /** Replaces the stored list. */
  8: optional NotifiedProblems notified
  9: optional Operation operation
  10: optional FeatureRecord featureRecord
  /** In place of the key and taskConfig of jobVersion.job: the id of a task that has them. */
  11: optional string versionConfigOf
}

struct SaveQuota {
  1: string role
  2: api.ResourceAggregate quota
}

struct RemoveQuota {
  1: string role
}

/** How much the scheduler relies on an agent: core/placement/agents/black_holes.h. */
enum AgentTrust {
  TRUSTED = 0,
  DOUBTED = 1,
  RESTS = 2
}

struct SaveHostAttributes {
  1: api.HostAttributes hostAttributes
  /** Not in Aurora, which skips it. Nothing but this has changed, and it is kept nowhere: a new leader trusts all agents. */
  2: optional AgentTrust trust
}

/** No longer written; read and ignored, like RemoveLock and PruneJobUpdateHistory. */
struct SaveLock {
  1: api.Lock lock
}

struct RemoveLock {
  1: api.LockKey lockKey
}

struct SaveJobUpdate {
  1: api.JobUpdate jobUpdate
}

struct SaveJobUpdateEvent {
  1: api.JobUpdateEvent event
  3: api.JobUpdateKey key
}

struct SaveJobInstanceUpdateEvent {
  1: api.JobInstanceUpdateEvent event
  3: api.JobUpdateKey key
}

struct PruneJobUpdateHistory {
  1: i32 perJobRetainCount
  2: i64 historyPruneThresholdMs
}

struct RemoveJobUpdates {
  1: set<api.JobUpdateKey> keys
}

struct SaveHostMaintenanceRequest {
  1: api.HostMaintenanceRequest hostMaintenanceRequest
}

struct RemoveHostMaintenanceRequest {
  1: string host
}

/** One change of durable state. */
union Op {
  1: SaveFrameworkId saveFrameworkId
  2: SaveCronJob saveCronJob
  5: RemoveJob removeJob
  6: SaveTasks saveTasks
  7: RemoveTasks removeTasks
  8: SaveQuota saveQuota
  9: RemoveQuota removeQuota
  10: SaveHostAttributes saveHostAttributes
  12: SaveLock saveLock
  13: RemoveLock removeLock
  14: SaveJobUpdate saveJobUpdate
  15: SaveJobUpdateEvent saveJobUpdateEvent
  16: SaveJobInstanceUpdateEvent saveJobInstanceUpdateEvent
  17: PruneJobUpdateHistory pruneJobUpdateHistory
  18: RemoveJobUpdates removeJobUpdate
  19: SaveHostMaintenanceRequest saveHostMaintenanceRequest
  20: RemoveHostMaintenanceRequest removeHostMaintenanceRequest
}

/** Changes that become durable together. */
struct Transaction {
  1: list<Op> ops
  /** Always 1; never checked. */
  2: i32 schemaVersion
}

struct StoredCronJob {
  3: api.JobConfiguration jobConfiguration
  /** When the template was saved; catch-up starts there. Not in Aurora, which skips it. */
  20: optional i64 savedMs
}

struct SchedulerMetadata {
  1: string frameworkId
  8: map<string, string> details
  /** As in SaveFrameworkId. */
  20: optional string filesKey
  /** Not in Aurora or 0.5.0, whose snapshots drop it. */
  25: optional NotifiedProblems notified
}

struct QuotaConfiguration {
  1: string role
  2: api.ResourceAggregate quota
}

struct StoredJobUpdateDetails {
  1: api.JobUpdateDetails details
}

/** The whole state; also the content of a backup file. */
struct Snapshot {
  /** Milliseconds since the epoch. */
  1: i64 timestamp
  3: set<api.HostAttributes> hostAttributes
  4: set<api.ScheduledTask> tasks
  5: set<StoredCronJob> cronJobs
  6: SchedulerMetadata schedulerMetadata
  8: set<QuotaConfiguration> quotaConfigurations
  10: set<StoredJobUpdateDetails> jobUpdateDetails
  13: set<api.HostMaintenanceRequest> hostMaintenanceRequests
  /** Oldest first. Not in Aurora, whose snapshots drop them. */
  20: optional list<KeptAnswer> answers
  /** Not in Aurora, whose snapshots drop them. */
  21: optional list<StoredJobVersion> jobVersions
  /** Not in Aurora or 0.2.0, whose snapshots drop them. */
  22: optional list<JobRecord> jobRecords
  /** Not in Aurora or 0.2.0, whose snapshots drop them. */
  23: optional list<api.PersistentVolume> persistentVolumes
  /** Not in Aurora or 0.3.0, whose snapshots drop them. */
  24: optional list<StoredSecret> secrets
  /** Not in Aurora or 0.6.0, whose snapshots drop them. */
  25: optional list<Operation> operations
  /** Not in Aurora or 0.6.0, whose snapshots drop them. */
  26: optional list<FeatureRecord> featureRecords
  // 30 to 39 are reserved for backup files: log/entry/backup_seal.h.
}

/** Announces an entry that is cut into chunks, one log record each. */
struct FrameHeader {
  1: i32 chunkCount
  /** MD5 of the whole entry. */
  2: binary checksum
}

struct FrameChunk {
  2: binary data
}

union Frame {
  1: FrameHeader header
  2: FrameChunk chunk
}

/** A task whose config is kept once for all tasks that share it. */
struct DeduplicatedScheduledTask {
  /** assignedTask.task is unset. */
  1: api.ScheduledTask partialScheduledTask
  /** Index into DeduplicatedSnapshot.taskConfigs. */
  2: i32 taskConfigId
}

struct DeduplicatedSnapshot {
  /** tasks is unset. */
  1: Snapshot partialSnapshot
  2: list<DeduplicatedScheduledTask> partialTasks
  3: list<api.TaskConfig> taskConfigs
}

/** One record of the log. */
union LogEntry {
  1: Snapshot snapshot
  2: Transaction transaction
  3: bool noop
  4: Frame frame
  /** A LogEntry in zlib format. */
  5: binary deflatedEntry
  6: DeduplicatedSnapshot deduplicatedSnapshot
}
