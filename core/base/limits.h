/* Every limit of the program has its name here, and a test at its edge. Do not hide a limit in the code that applies
 * it. */
#ifndef AURORA_CORE_BASE_LIMITS_H
#define AURORA_CORE_BASE_LIMITS_H

#include <stddef.h>
#include <stdint.h>

/* ---- codecs ---- */

/* Nesting of structs and containers. */
#define LIMIT_CODEC_DEPTH 64
/* Bytes of one string, and elements of one list, set or map. */
#define LIMIT_CODEC_STRING_BYTES (64u << 20)
#define LIMIT_CODEC_ELEMENTS (1u << 20)
/* Memory of one decoded message: a small input may describe a large value. */
#define LIMIT_CODEC_ARENA_BYTES (1u << 30)

/* ---- secrets ---- */

/* Secrets of one task, and the size of all their files together. An agent passes several encoded copies in one
 * argument, which Linux limits to 128 KiB. */
#define LIMIT_TASK_SECRETS 64
#define LIMIT_TASK_SECRET_BYTES (16u << 10)
/* Stored secrets of one role and of the cluster, and the jobs that are listed for one of them. */
#define LIMIT_ROLE_SECRETS 1000
#define LIMIT_STORED_SECRETS 10000
#define LIMIT_SECRET_JOBS 100
/* Replaced or deleted values of one secret, enough for a new one every hour; of a role; of the cluster. */
#define LIMIT_KEPT_VALUES 1000
#define LIMIT_ROLE_KEPT_VALUES 10000
#define LIMIT_CLUSTER_KEPT_VALUES 50000
/* Keys in -secrets_key_file, and the secrets that one call encrypts again. */
#define LIMIT_SECRET_KEYS 16
#define LIMIT_REENCRYPTED_SECRETS 50
/* The secret variables of one process with `env_file` or templates, and the size of their names and values. */
#define LIMIT_SECRET_VARIABLES 200
#define LIMIT_SECRET_VARIABLE_BYTES (20u << 10)
/* Entries of `env_file`; the size of one such file, and of its values. */
#define LIMIT_TASK_ENV_FILES 16
#define LIMIT_ENV_FILE_BYTES (128u << 10)
/* The files of a task with their placeholders expanded; requests for files that wait for the values of secrets. */
#define LIMIT_TASK_ARCHIVE_BYTES (4u << 20)
#define LIMIT_TASK_DOWNLOADS 4096
/* The files of one task, and the size of all. They are part of its config. */
#define LIMIT_TASK_FILES 100
#define LIMIT_TASK_FILE_BYTES (256u << 10)
#define LIMIT_TASK_FILE_PATH_BYTES 255
/* In the arguments and templates of one task. */
#define LIMIT_TASK_PLACEHOLDERS 1000
#define LIMIT_TASK_SIDECARS 8
#define LIMIT_TASK_DATA_MOUNTS 16
#define LIMIT_DATA_MOUNT_NAME_BYTES 64
#define LIMIT_SIDECAR_NAME_BYTES 32
/* Ports of one task that are fixed, mapped or UDP. */
#define LIMIT_TASK_PORT_DETAILS 100
/* Linux's limit on one argument or variable of a new process (MAX_ARG_STRLEN), with its NUL. */
#define LIMIT_LAUNCH_BYTES (128u << 10)

/* ---- HTTP and libprocess ---- */

/* One HTTP request. The header limit is that of Mesos, whose libprocess sends HTTP requests too. */
#define LIMIT_HTTP_HEADER_BYTES (80u << 10)
#define LIMIT_HTTP_URL_BYTES (16u << 10)
#define LIMIT_HTTP_HEADERS 128
#define LIMIT_HTTP_BODY_BYTES (32u << 20)
#define LIMIT_HTTP_REQUEST_MS 30000
/* One HTTP connection: unanswered requests, bytes of answers that wait for the client, time without progress. */
#define LIMIT_HTTP_PIPELINE 64
#define LIMIT_HTTP_OUT_BYTES (64u << 20)
#define LIMIT_HTTP_IDLE_MS 60000
/* Bytes of a streamed answer that may wait before its producer should pause. */
#define LIMIT_HTTP_STREAM_BYTES (256u << 10)
/* Connections whose output or unread input is handled in one pass of the loop, so that an event for a thousand streams
 * does not hold up everything else. */
#define LIMIT_HTTP_UPDATES_PER_PASS 100
/* Connections to one HTTP server. A few more are held in reserve for health checks, or to be told 503. */
#define LIMIT_HTTP_CONNECTIONS 4096
#define LIMIT_HOST_CONNECTIONS 2048
#define LIMIT_HTTP_REFUSED_CONNECTIONS 64
/* If there are that many, one that has waited this long for a request makes room for another. */
#define LIMIT_HTTP_SPARED_MS 1000
/* Requests that are not answered yet, and answers that are not read yet: all together, and those of one address.
 * Requests up to LIMIT_HTTP_SMALL_BYTES are accepted in any case. */
#define LIMIT_HTTP_REQUEST_BYTES ((size_t)512 << 20)
#define LIMIT_HOST_REQUEST_BYTES ((size_t)128 << 20)
#define LIMIT_HTTP_SMALL_BYTES (64u << 10)
#define LIMIT_HTTP_ANSWER_BYTES ((size_t)1 << 30)
#define LIMIT_HOST_ANSWER_BYTES ((size_t)256 << 20)
/* What a client must read of a long answer within LIMIT_HTTP_IDLE_MS. */
#define LIMIT_HTTP_READ_BYTES (1u << 20)
/* After its last answer a client has this time to close the connection. */
#define LIMIT_HTTP_LINGER_MS 2000
/* Time for the handshake of TLS. */
#define LIMIT_TLS_HANDSHAKE_MS 10000
/* The HTTP client: idle connections that it keeps per address and in total, and for how long; time for one call. */
#define LIMIT_HTTP_CLIENT_KEPT 8
#define LIMIT_HTTP_CLIENT_KEPT_ALL 256
#define LIMIT_HTTP_CLIENT_KEPT_MS 30000
#define LIMIT_HTTP_CLIENT_MS 30000
/* libprocess: one message; bytes that may wait for one peer before its connection is closed as if it had failed; peers;
 * time to connect. */
#define LIMIT_LIBPROCESS_BODY_BYTES (256u << 20)
#define LIMIT_LIBPROCESS_OUT_BYTES (256u << 20)
#define LIMIT_LIBPROCESS_PEERS 65536
#define LIMIT_LIBPROCESS_CONNECT_MS 10000
/* Full buffers that are read from one peer in a pass of the loop. All that Mesos has to say comes over one connection,
 * and each launch causes two status updates and an offer. */
#define LIMIT_LIBPROCESS_BUFFERS 2

/* ---- the RPC ---- */

/* Commands, and bytes of their log entries, that wait until they are durable. Above it, calls get ERROR_TRANSIENT. */
#define LIMIT_PENDING_COMMANDS 10000
#define LIMIT_PENDING_LOG_BYTES (256u << 20)
/* Calls that stop something may exceed both limits by this much. */
#define LIMIT_URGENT_COMMANDS 1000
#define LIMIT_URGENT_LOG_BYTES (32u << 20)
/* The time that other calls may take in one pass of the event loop. The rest waits for the next ones, up to this many
 * calls in total and of one client. Above it, they get ERROR_TRANSIENT. */
#define LIMIT_PASS_CALLS_NS 2000000
#define LIMIT_WAITING_CALLS 10000
#define LIMIT_CLIENT_CALLS 500
/* The same for pages. */
#define LIMIT_PASS_PAGES_NS 2000000
/* Large responses are produced in parts of this size, so many at a time. That leaves one of the pool's 4 threads for
 * other work. */
#define LIMIT_RESPONSE_PART_BYTES (256u << 10)
#define LIMIT_ENCODING_CALLS 3
/* The time in which a client must read a large response. Until then its image keeps every replaced task alive. */
#define LIMIT_RESPONSE_MS 900000
/* The limits of single fields are in core/thrift/idl/limits.ini. These are the memory of a decoded request, in total
 * and per byte of a large body, and the head of a Thrift message. */
#define LIMIT_REQUEST_MEMORY (64u << 20)
#define LIMIT_REQUEST_EXPANSION 64
#define LIMIT_REQUEST_ENVELOPE_BYTES 4096u
/* The message of killTasks times the number of tasks, each of which stores it. */
#define LIMIT_KILL_MESSAGES_BYTES (64u << 20)
/* Parameters of a call that is sent as a GET. */
#define LIMIT_QUERY_PARAMETERS 500
/* Larger requests are decoded on the thread pool. */
#define LIMIT_INLINE_DECODE_BYTES (32u << 10)
/* Requests that wait for the thread pool. Above it, calls with a large body get ERROR_TRANSIENT. */
#define LIMIT_DECODING_CALLS 64
/* Larger responses are encoded, or compressed, on the thread pool. The second limit applies once the calls of an
 * event-loop iteration have used their time. */
#define LIMIT_INLINE_RESPONSE_BYTES (128u << 10)
#define LIMIT_BUSY_RESPONSE_BYTES (4u << 10)
#define LIMIT_INLINE_GZIP_BYTES (32u << 10)
/* The message that a user gives for a change of a job update, in UTF-16 units, as Java counts. */
#define LIMIT_AUDIT_MESSAGE 1024
/* Answers to calls with an Idempotency-Key: how many are kept for repetitions, their size together, and that of one,
 * above which its result is left out. */
#define LIMIT_KEPT_ANSWERS 10000
#define LIMIT_KEPT_ANSWERS_BYTES (64u << 20)
#define LIMIT_KEPT_ANSWER_BYTES (1u << 20)
/* Role, environment, job name, tier and owner; and an Idempotency-Key. */
#define LIMIT_IDENTIFIER_BYTES 255

/* ---- job files ---- */
/* A file that is sent to the scheduler, and the memory of its JSON tree. */
#define LIMIT_JOB_TEXT_BYTES (4u << 20)
#define LIMIT_JOB_TREE_BYTES (16u << 20)
/* Warnings about one file, and about one task. */
#define LIMIT_JOB_WARNINGS 20
/* Larger executor data is compared byte by byte instead of as JSON. Also bounds the configs in the diffs of a plan. */
#define LIMIT_JOB_COMPARED_BYTES (256u << 10)
/* The bound for the diffs of a job that may have `files`: two configs with the most of them, escaped as JSON. */
#define LIMIT_JOB_DIFF_FILES_BYTES (1u << 20)
#define LIMIT_PLAN_DIFFS 10
/* Agents and fixed ports that the earlier jobs of a file claim in one plan. They fit into a request with any job. */
#define LIMIT_PLAN_CLAIMS 8000
#define LIMIT_AGENT_PORT_CLAIMS 1000

/* ---- users ---- */

/* A stored password, hashed or not, and how often it may be hashed: ten million times take seconds. */
#define LIMIT_PASSWORD_BYTES 1024
#define LIMIT_PASSWORD_ROUNDS 10000000
/* Passwords that are hashed more often are compared on the thread pool. */
#define LIMIT_INLINE_PASSWORD_ROUNDS 1000
/* Logins that are remembered, so that their passwords need not be hashed again. */
#define LIMIT_LOGINS_KEPT 1000
/* Stored tokens, including invalid ones; the name of one; the permissions that the commas in a grant stand for. */
#define LIMIT_TOKENS 1000
#define LIMIT_TOKEN_NAME_BYTES 64
#define LIMIT_GRANT_ALTERNATIVES 64
/* Lines of -audit_log that wait for the disk. */
#define LIMIT_AUDIT_BYTES (4u << 20)
/* Requests that wait until it is known who sent them: in total, and those of one address. */
#define LIMIT_LOGINS_WAITING 500
#define LIMIT_CLIENT_LOGINS_WAITING 20
/* The same with Kerberos, whose tickets are checked in less than a millisecond, but with each request. */
#define LIMIT_CLIENT_TICKETS_WAITING 200

/* ---- events for clients ---- */

/* Events that each scheduler keeps, and their size. */
#define LIMIT_EVENTS 100000
#define LIMIT_EVENTS_BYTES (128u << 20)
/* What an event shows of a message or a host name. */
#define LIMIT_EVENT_MESSAGE_BYTES 500
/* Clients that follow the events, the bytes that one of them gets at a time, and the jobs that it may ask for. */
#define LIMIT_EVENT_STREAMS 3000
#define LIMIT_EVENT_STREAM_BYTES (32u << 10)
#define LIMIT_EVENT_PASS_BYTES (1u << 20) /* to all clients in one pass of the loop */
#define LIMIT_EVENT_JOBS 16
/* Past events that a client may begin with, and how many are searched for them. */
#define LIMIT_EVENT_RECENT 1000
#define LIMIT_EVENT_LOOKS 20000

/* Schedulers whose addresses web pages get. */
#define LIMIT_SCHEDULERS 16

/* Posts of the webhook that are under way or wait for their repetition, and headers in its file. */
#define LIMIT_WEBHOOK_POSTS 16
#define LIMIT_WEBHOOK_HEADERS 32

/* Receivers in -notify_config, and the patterns in the `jobs` of one. */
#define LIMIT_NOTIFY_RECEIVERS 16
#define LIMIT_NOTIFY_PATTERNS 32
/* Problems of one kind that are followed for a receiver. Those in the text of one message, and in its other fields. */
#define LIMIT_NOTIFY_PROBLEMS 1000
#define LIMIT_NOTIFY_LINES 10
#define LIMIT_NOTIFY_FACTS 100

/* What a scheduler remembers for the overview of a cluster: groups of changes, failed tasks, and minutes; and the jobs
 * that it shows as failing, as waiting, and by role. */
#define LIMIT_DIGEST_CHANGES 50
#define LIMIT_DIGEST_MINUTES 1440
#define LIMIT_DIGEST_JOBS 100

/* ---- agents ---- */

/* The master's list of its agents, at about 3 KB each. */
#define LIMIT_AGENT_LIST_BYTES (256u << 20)
/* Concurrent requests for files of tasks, and the downloads among them: in total, and of one client. */
#define LIMIT_SANDBOX_READERS 128
#define LIMIT_CLIENT_SANDBOX_READERS 64
#define LIMIT_DOWNLOADS 64
#define LIMIT_CLIENT_DOWNLOADS 16
/* The time that an agent has for a response. */
#define LIMIT_SANDBOX_MS 10000
/* One piece of a file: what Mesos returns at most. A download, and the path of a file. */
#define LIMIT_SANDBOX_PIECE_BYTES (64u << 10)
#define LIMIT_SANDBOX_DOWNLOAD_BYTES (64u << 20)
#define LIMIT_SANDBOX_PATH_BYTES 4096
/* An answer: each byte of a piece may be escaped, and statistics are those of all tasks on the agent. */
#define LIMIT_SANDBOX_ANSWER_BYTES (1u << 20)
/* The usage of a job: instances in one response, agents that one request asks concurrently, and concurrent requests. */
#define LIMIT_USAGE_INSTANCES 200
#define LIMIT_USAGE_AGENTS 16
#define LIMIT_USAGE_REQUESTS 16
#define LIMIT_CLIENT_USAGE_REQUESTS 8
/* The history of usage: jobs and machines that have a file, and calls that wait to read them. */
#define LIMIT_HISTORY_JOBS 2000
#define LIMIT_HISTORY_MACHINES 500
#define LIMIT_HISTORY_READS 64
/* The survey of agents' flags: concurrent requests, and the time and size of one response. */
#define LIMIT_SURVEY_REQUESTS 16
#define LIMIT_SURVEY_MS 5000
#define LIMIT_SURVEY_RESPONSE_BYTES (256u << 10)
/* Agents times the cost of a job's constraints, above which the job gets no warnings about their flags. */
#define LIMIT_WARNING_AGENT_LOOKS 30000
/* Concurrent commands of `aurora task exec`: in total, and of one client. */
#define LIMIT_EXEC_SESSIONS 64
#define LIMIT_CLIENT_EXEC_SESSIONS 16
/* The request that starts a command, one request with input, and one record of an agent's output. */
#define LIMIT_EXEC_REQUEST_BYTES (32u << 10)
#define LIMIT_EXEC_INPUT_BYTES (256u << 10)
#define LIMIT_EXEC_RECORD_BYTES (1u << 20)
/* An agent's list of its tasks, which includes the terminal ones that it remembers. */
#define LIMIT_AGENT_TASKS_BYTES (8u << 20)

/* ---- the scheduler ---- */

/* The work of one step. The rest is due at once in the next step, so that the event loop stays responsive. The last
 * offer of a step may take up to twice as many tasks, to fill its share. */
#define LIMIT_STEP_PLACED_TASKS 100
#define LIMIT_STEP_TIMERS 500
/* Tasks that a step asks about, or stops, to drain hosts; and hosts that one slice of a maintenance command changes. */
#define LIMIT_STEP_DRAINS 100
#define LIMIT_STEP_HOSTS 50
/* Hosts that a step compares with a job that has one instance per agent. */
#define LIMIT_STEP_AGENT_VISITS 50
/* Terminal or unknown tasks whose kills are retried, and the retries of each. Reconciliation finds the rest. */
#define LIMIT_STRAYS 100000
#define LIMIT_STRAY_RETRIES 20
/* A step that drains hosts or updates jobs ends once the SLA checks have looked at this many tasks. */
#define LIMIT_STEP_SLA_LOOKS 5000
/* The URL and the status key of the coordinator that slaDrainHosts names, since they are stored for each host. */
#define LIMIT_COORDINATOR_BYTES 4096u
/* SLA coordinators that are asked at a time, those included that wait for their turn; and the size of an answer. */
#define LIMIT_COORDINATORS 1000
#define LIMIT_COORDINATOR_ANSWER_BYTES (64u << 10)
/* Cron jobs whose time has come that one step handles. */
#define LIMIT_STEP_CRON_JOBS 20
/* How often a step checks whether a pending task fits an offer. */
#define LIMIT_STEP_OFFER_LOOKS 500
/* The preferences of a task, and their values together. A new job with more is rejected; in a stored one, the rest is
 * ignored. */
#define LIMIT_PREFERENCES 100
#define LIMIT_PREFERRED_VALUES 10000
/* What the reason of a pending task shows of a constraint's name. Only stored jobs have longer ones. */
#define LIMIT_VETO_NAME_BYTES 1024
/* Pending tasks that wait for the next offer of one agent. */
#define LIMIT_AGENT_BOOKINGS 100
/* The largest job whose tasks are counted per agent in one step. */
#define LIMIT_STEP_COUNTED_TASKS 200
/* How often the evaluation of a group looks at an offer to find out why nothing fits. */
#define LIMIT_NEAREST_LOOKS 100
/* Hosts and tasks that a step looks at to explain why another task does not start. */
#define LIMIT_STEP_EXPLAIN_LOOKS 500
/* How often a step looks at an instance of a job update. */
#define LIMIT_STEP_UPDATE_LOOKS 100
/* Tasks that a step compares with those that would preempt them; agents that are found for one group at a time. */
#define LIMIT_STEP_VICTIM_LOOKS 500
#define LIMIT_GROUP_FOUND_AGENTS 100
/* Groups of pending tasks that collect room at a time, of each of the two kinds in
 * core/placement/fit/pending_wait.c. */
#define LIMIT_PENDING_WAITS 100
/* Tasks on one host that others may preempt. */
#define LIMIT_HOST_VICTIMS 500
/* Groups of pending tasks that are compared with an agent at a time. */
#define LIMIT_SEARCHING_GROUPS 100
/* Tasks that a step keeps one by one for its answer. For more it takes an image of the store. */
#define LIMIT_STEP_PINS 5000
/* What a read does on the loop; larger ones go to the thread pool (core/sched/read.h). Tasks that a query examines, and
 * the elements of its lists; jobs, roles, job updates, offers or pending groups, which is also the size of a batch. */
#define LIMIT_READ_TASK_LOOKS 20000
#define LIMIT_READ_QUERY_ELEMENTS 5000
#define LIMIT_READ_ROWS 1000
/* Calls in progress that read in several batches. Above it, further ones get ERROR_TRANSIENT. */
#define LIMIT_BATCHED_READS 100
/* The most that a client is charged for what an image shares with the store, so that any state can be read. */
#define LIMIT_IMAGE_CHARGE_BYTES (LIMIT_HOST_ANSWER_BYTES / 4)
/* What is released of an image in one event-loop iteration: task versions and records that have left the store. */
#define LIMIT_RELEASED_VERSIONS 5000
/* Tasks that one step changes for a command; see core/sched/long_command.h. */
#define LIMIT_STEP_CHANGED_TASKS 250
/* A step ends once its operations have this many bytes. Only the last change may exceed the limit. */
#define LIMIT_STEP_BYTES (2u << 20)
/* Size of the stored tasks and job updates, as store_bytes() counts it: room for 5,000,000 tasks. Requests that would
 * exceed it are refused, so that a snapshot stays below the 2 GiB that Java Aurora can read. */
#define LIMIT_STATE_BYTES (2040u << 20)
/* Configurations of one job update, before and after, encoded. With its events it must stay far below
 * LIMIT_STORED_VALUE_BYTES. */
#define LIMIT_UPDATE_BYTES (64u << 20)
/* The pruning of job updates: how many a step removes, and how many it looks at. */
#define LIMIT_STEP_PRUNED_UPDATES 20
#define LIMIT_STEP_UPDATES_SEEN 250
/* Completed updates of one job between two runs of pruning, unless -job_update_history_per_job_threshold is higher. */
#define LIMIT_JOB_UPDATES 500
/* An update with this many state changes can no longer be resumed, only rolled back or aborted. It allows a pause after
 * each of 10,000 batches, and keeps the update far below LIMIT_STORED_VALUE_BYTES. */
#define LIMIT_UPDATE_EVENTS 25000
/* A task with this many events drops its oldest partition when the next one begins. */
#define LIMIT_TASK_EVENTS 100
/* Stored versions of one job. */
#define LIMIT_JOB_VERSIONS 20
/* The jobs and the file name in the JobSource of a version. */
#define LIMIT_SOURCE_JOBS 64
#define LIMIT_SOURCE_NAME_BYTES 255
/* Applications, and those among them with a release in progress. A revert may exceed the latter. */
#define LIMIT_APPLICATIONS 1000
#define LIMIT_ACTIVE_RELEASES 100
/* The stored releases of one application, and its jobs, including those that its file no longer has. */
#define LIMIT_RELEASES 20
#define LIMIT_APPLICATION_JOBS 128
/* The jobs of one release, their size together, and the size of its values. */
#define LIMIT_RELEASE_JOBS 64
#define LIMIT_RELEASE_BYTES (2u << 20)
#define LIMIT_RELEASE_VALUES_BYTES (16u << 10)
/* The text of a longer file is not kept with its release. */
#define LIMIT_RELEASE_TEXT_BYTES (64u << 10)
/* Extra instances of one job: update.surge. */
#define LIMIT_SURGE 100
/* Entries of `routes` in one job. */
#define LIMIT_JOB_ROUTES 100
/* The path of a route. */
#define LIMIT_ROUTE_PATH_BYTES 200
/* Routes of one host, over all jobs. */
#define LIMIT_HOST_ROUTES 100
/* Paths with a password, of one host or one job, including those of earlier versions. */
#define LIMIT_ROUTE_PASSWORDS 200
/* Hosts with routes. */
#define LIMIT_ROUTE_HOSTS 5000
/* The chain and key of a route. They must fit into one command to HAProxy. */
#define LIMIT_CERTIFICATE_BYTES 15000
/* Certificates that are ordered at the same time. */
#define LIMIT_CERTIFICATE_ORDERS 4
/* Stored certificates, above which those without a route are removed before they expire. */
#define LIMIT_KEPT_CERTIFICATES 10000
/* Routes of all jobs. */
#define LIMIT_ROUTES 10000
/* Machines that run aurora-edge. */
#define LIMIT_EDGES 100
/* In one call of an edge. */
#define LIMIT_UNREACHED_TASKS 1000
#define LIMIT_UNREACHABLE_PORTS 100
/* Stored runs of one batch or cron job. */
#define LIMIT_JOB_RUNS 10
/* Stored rolling restarts of one job, and the instances of a batch that one step examines. */
#define LIMIT_JOB_RESTARTS 5
#define LIMIT_STEP_RESTART_LOOKS 1000
/* Stopped jobs; and other jobs of which only the record is left. */
#define LIMIT_STOPPED_JOBS 10000
#define LIMIT_IDLE_JOBS 10000
/* Tasks of one job that are examined for its record or its verdict; and jobs for which one step does that. */
#define LIMIT_RECORD_LOOKS 4000
#define LIMIT_STEP_RECORDS 10
/* Failing instances that the verdict on a job names. */
#define LIMIT_FAILING_INSTANCES 100
/* Instances or jobs that a status response lists, and old tasks that it examines for one purpose. */
#define LIMIT_STATUS_ROWS 1000
#define LIMIT_STATUS_LOOKS 20000
/* The memory after which a response of getJobReports ends, and the terminal tasks among a job's latest ones. */
#define LIMIT_JOB_REPORTS_BYTES (16u << 20)
#define LIMIT_LATEST_ENDED_TASKS 3
/* Problems of one kind that have a series of their own in the metrics, and that a status response lists. */
#define LIMIT_PROBLEMS_NAMED 100
#define LIMIT_PROBLEM_REASON_BYTES 600
/* Jobs with a history of requests, of 12 KB each, and those of them with metrics. One number in an edge's report. */
#define LIMIT_TRAFFIC_JOBS 10000
#define LIMIT_TRAFFIC_METRIC_JOBS 1000
#define LIMIT_TRAFFIC_FIGURE 1000000000
/* The headers of a health check, and the bytes of all their names and values. */
#define LIMIT_CHECK_HEADERS 16
#define LIMIT_CHECK_HEADER_BYTES 4096
/* Tasks among which a new leader looks for time limits in one step. */
#define LIMIT_STEP_TIME_LIMIT_LOOKS 1000
/* Instances that an error message lists. */
#define LIMIT_LISTED_INSTANCES 1000
/* Commands in progress that take several steps. Above it, further ones get ERROR_TRANSIENT. */
#define LIMIT_LONG_COMMANDS 1000
/* Calls that wait for the answer of an agent, and for how long each does. Then they get ERROR_TRANSIENT. */
#define LIMIT_PARKED_CALLS 100
#define LIMIT_PARKED_CALL_MS 20000
/* Tasks that wait because of a mass failure. */
#define LIMIT_WAITING_FAILURES 200000
/* Status updates in one step, and effects that pipeline_durable() carries out at once. */
#define LIMIT_STATUS_BATCH 200
#define LIMIT_RELEASE_WORK 200
/* The longest delay of a timer, about 1,000 years, so that "never" does not overflow. */
#define LIMIT_TIMER_DELAY_MS (INT64_C(1) << 45)

/* ---- Mesos ---- */

/* What is stored of one message of a status update. The rest is cut off. */
#define LIMIT_STATUS_MESSAGE_BYTES (64u << 10)
/* The id, the host name and the attributes of one agent, together. Offers of other agents are declined. */
#define LIMIT_AGENT_TEXT_BYTES (64u << 10)
/* The framework id that the master assigns. Registrations with a longer one are ignored. */
#define LIMIT_FRAMEWORK_ID_BYTES 1024
/* Offers that the driver keeps, at about 1 KB each. It declines further ones. */
#define LIMIT_DRIVER_OFFERS 200000
/* Rescinds that arrived before their offers. The oldest are dropped first. */
#define LIMIT_DRIVER_RESCINDS 4096
/* Launches that failed locally and whose status updates are not delivered yet. The timeout of transient states takes
 * care of further ones. */
#define LIMIT_DRIVER_LOCAL_UPDATES 10000
/* While launches of more bytes wait for the log or for the master, no further tasks are placed. */
#define LIMIT_LAUNCH_BACKLOG_BYTES (32u << 20)
/* Memory of one decoded message. */
#define LIMIT_MESOS_DECODED_BYTES (1u << 30)
/* The file of -custom_executor_config: its executors and its size. */
#define LIMIT_EXECUTORS 1000
#define LIMIT_EXECUTOR_CONFIG_BYTES (4u << 20)

/* ---- the log ---- */

/* One record. */
#define LIMIT_LOG_RECORD_BYTES (64u << 20)
#define LIMIT_LOG_RECORD_LEAST_BYTES 256u
/* One entry, which may span many records. Lengths in Java and in Thrift are signed 32-bit numbers. */
#define LIMIT_LOG_ENTRY_BYTES ((size_t)INT32_MAX)
/* A transaction that is compressed before it is written (log/entry/large.h), after compression. Whatever is queued
 * behind it waits until it is written. */
#define LIMIT_LOG_LARGE_BYTES (64u << 20)
/* What an entry inflates to when a tool decodes it as a whole. */
#define LIMIT_LOG_WHOLE_BYTES ((size_t)16 << 30)
/* Bytes that wait to be written. Clients are refused at LIMIT_PENDING_LOG_BYTES, long before. */
#define LIMIT_LOG_QUEUE_BYTES (512u << 20)
/* While more bytes wait to be written, timers and status updates are not handled, unless too many of the latter wait.
 */
#define LIMIT_LOG_BACKLOG_BYTES (4u << 20)
#define LIMIT_STATUSES_WAITING 100000
/* One value in the log or in a backup, such as a task with its config, or an update with its events: its size and the
 * memory that it decodes to. Any accepted request stays far below; see "Sizes" in core/README.md. */
#define LIMIT_STORED_VALUE_BYTES (256u << 20)
#define LIMIT_STORED_VALUE_MEMORY ((size_t)4 << 30)
/* The quorum size. The number of replicas is at most twice as large, less one. */
#define LIMIT_LOG_QUORUM 16
/* Positions that a replica fetches at a time when it catches up. Each may hold a whole record. A Mesos replica syncs
 * its disk for each, and if it leads, its own writes wait behind them. */
#define LIMIT_LOG_FILLS 8

/* ---- backups ---- */

/* File names in one listing. */
#define LIMIT_BACKUP_NAMES 10000
/* Backups that wait to be written. */
#define LIMIT_BACKUP_QUEUE 16
/* Of a backup file in one response. */
#define LIMIT_BACKUP_PART_BYTES (1 << 20)
/* Calls of the recovery methods that wait for each other. */
#define LIMIT_RECOVERY_CALLS 64

/* ---- off-site backups ---- */

/* Restores in progress, and calls that wait for a list of copies. */
#define LIMIT_OFFSITE_RESTORES 2
#define LIMIT_OFFSITE_LISTINGS 16
/* Copies in one list, and the output of restic from which it is made. */
#define LIMIT_OFFSITE_COPIES 2000
#define LIMIT_OFFSITE_LIST_BYTES (32u << 20)
/* Locations of repositories that the cluster remembers. */
#define LIMIT_OFFSITE_LOCATIONS 64
#define LIMIT_OFFSITE_ERROR_BYTES 400
#define LIMIT_STEP_OFFSITE_ITEMS 20

/* ---- persistent volumes ---- */

/* Records of persistent volumes, beyond which none is created. As many again may be adopted. */
#define LIMIT_VOLUMES 5000
/* Shared directories on record. The spares and partial copies of one. */
#define LIMIT_SHARED_DIRECTORIES 1000
#define LIMIT_DIRECTORY_COPIES 8
/* Operations that stay on record after their end. */
#define LIMIT_ENDED_OPERATIONS 56
/* The pull of an image, wherever it is awaited: 5 GB at 6 Mbit/s. admin/packaging/mesos/agent.flags repeats it. */
#define LIMIT_PULL_MS 7200000
/* Pulls that precede a stop or a release, at a time. Further ones wait. */
#define LIMIT_ACTIVE_PULLS 32
/* Exports, imports and moves of volumes in progress. One piece of an archive. */
#define LIMIT_TRANSFERS 8
#define LIMIT_TRANSFER_PIECE_BYTES (1u << 20)
/* Instances in one response of getPinnedInstances. */
#define LIMIT_PINNED_INSTANCES 1000
/* Places that are held for the tasks of one drain; the largest tasks get them. */
#define LIMIT_DRAIN_PLACES 1000
/* Moves in one response of planRebalance. */
#define LIMIT_PLANNED_MOVES 100

/* ---- the process ---- */

/* Words of the command line, including those of @files, and the size of such a file. */
#define LIMIT_FLAG_ARGUMENTS 4096
#define LIMIT_CONFIG_FILE_BYTES (16u << 20)
/* What a log line shows of one text from outside. */
#define LIMIT_LOG_VALUE_BYTES 256
/* Log lines that wait for a slow reader of standard error. */
#define LIMIT_LOG_BUFFER_BYTES (1u << 20)
/* Points of one time series, whatever the flags say, and metrics in one /graphdata request. */
#define LIMIT_STATS_POINTS 86400
#define LIMIT_GRAPH_METRICS 128
/* Series of single jobs and roles in /metrics, whatever the flags say. */
#define LIMIT_METRICS_JOB_SERIES 20000

/* ---- DNS ---- */

/* Bytes of a query, and of a response over UDP, which then fits into any IPv6 packet. Bytes of a response over TCP. */
#define LIMIT_DNS_UDP_BYTES 1232
#define LIMIT_DNS_TCP_BYTES 65535
/* Records of an answer, and tasks that are examined for it. A larger job is answered in part. */
#define LIMIT_DNS_RECORDS 4096
#define LIMIT_DNS_TASKS 10000
/* TCP connections, and how long one may go without a complete query. */
#define LIMIT_DNS_CONNECTIONS 256
#define LIMIT_DNS_IDLE_MS 10000
/* Time of one event-loop iteration for queries over UDP, and as much for those over TCP. */
#define LIMIT_DNS_ITERATION_NS 250000
/* A scheduler whose state may be older than this responds with SERVFAIL. */
#define LIMIT_DNS_STALE_MS 3000
/* Agents that are checked for a due lookup of their name, ten times a second. */
#define LIMIT_DNS_HOST_BATCH 256

/* ---- mesos-local ---- */

#define LIMIT_LOCAL_AGENTS 100000
/* What waits for one scheduler. Mesos has no such limit: each task may have a status update on its way, and there may
 * be a million of them. */
#define LIMIT_LOCAL_OUT_BYTES (UINT64_C(4) << 30)
/* Ids of removed frameworks that may not register again. Mesos keeps 50, too. */
#define LIMIT_LOCAL_COMPLETED_FRAMEWORKS 50
/* Status updates of one task that wait for acknowledgement, and the first and the longest interval of their
 * repetition. */
#define LIMIT_LOCAL_TASK_UPDATES 64
#define LIMIT_LOCAL_UPDATE_RETRY_MS 10000
#define LIMIT_LOCAL_UPDATE_RETRY_MAX_MS 600000
/* From SIGTERM to SIGKILL, unless the task or the call says otherwise. */
#define LIMIT_LOCAL_KILL_GRACE_MS 3000
/* How long a simulated executor outlives its last task. */
#define LIMIT_LOCAL_EXECUTOR_LINGER_MS 100
#define LIMIT_LOCAL_CREDENTIALS 1000
/* Files over HTTP: bytes of one read, 16 pages as in Mesos, and of a download. */
#define LIMIT_LOCAL_READ_BYTES 65536
#define LIMIT_LOCAL_DOWNLOAD_BYTES (64u << 20)
/* Rules that drop or delay messages, and messages that such a rule holds back. */
#define LIMIT_LOCAL_FAULTS 64
#define LIMIT_LOCAL_SCRIPTS 64
#define LIMIT_LOCAL_HELD_MESSAGES 10000

#endif
