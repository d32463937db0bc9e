/* What the files of lib/model.h share. */
#ifndef AURORA_SIM_MODEL_IMPL_H
#define AURORA_SIM_MODEL_IMPL_H

#include "test/sim/lib/model.h"

/* The entries of an offer. Reservation i has the entry FIRST_RESERVATION_ENTRY + i. */
enum { CPUS_ENTRY, RAM_ENTRY, DISK_ENTRY, PORT_ENTRY, FIRST_RESERVATION_ENTRY };

#define EACH_RESERVATION(m, r)                                                                                         \
    for (struct model_reservation * (r) = (m)->reservations; (r) < (m)->reservations + (m)->n_reservations; (r)++)

/* ---- model.c ---- */
bool model_happens(struct model *m, int percent);
/* The master reports the task in the next tick. An unset id stands for all tasks. */
void model_ask_master(struct model *m, struct str task_id);

/* ---- model_offers.c ---- */
void model_allocate(struct model *m);
/* Takes the offer back. Returns its agent, or -1 if it had been rescinded. */
int model_take_offer(struct model *m, struct str id);
void model_rescind_offers(struct model *m, int agent);

/* ---- model_tasks.c ---- */
/* A process that is starting, and takes what the carves say. */
struct model_process *model_add_process(struct model *m, int agent, struct str task_id, const struct carve *carves,
                                        uint32_t n_carves);
void model_launch(struct model *m, int agent, struct str offer_id, const struct launch_task *launched);
void model_kill(struct model *m, struct str task_id);
void model_request_check(struct model *m, struct str task_id, int64_t request);
void model_acknowledge(struct model *m, struct str task_id);
void model_reconcile(struct model *m, struct str task_id);
/* The master's word on a process whose agent it has lost. */
void model_report_loss(struct model *m, struct model_process *p);
void model_run_processes(struct model *m);

/* ---- model_volumes.c ---- */
struct model_reservation *model_offered_entry(struct model *m, struct str offer_id, uint32_t index);
void model_operate(struct model *m, int agent, struct str offer_id, const struct volume_operation *op);
/* Judges the volume of a process that has just been launched. */
void model_mount(struct model *m, struct model_process *p, int wanted_mb);
/* The instance has its data on this volume from now on. An import that is in progress may still replace them. */
void model_make_current(struct model *m, struct model_reservation *used);
/* Whether a process other than `except` may be writing the volume. */
bool model_is_written(struct model *m, const struct model_reservation *r, const struct model_process *except);
void model_survey_volumes(struct model *m);

/* ---- model_transfers.c ---- */
/* `created` is the volume that has been created with the task, or NULL. */
void model_launch_side(struct model *m, int agent, const struct transfer_task *task, struct model_reservation *created);
void model_run_transfers(struct model *m);

/* ---- model_agents.c ---- */
void model_run_agents(struct model *m);

#endif
