/* What the scheduler and agents tell each other about Docker images, beyond the protocol of Mesos. */
#ifndef AURORA_MESOS_IMAGE_LABELS_H
#define AURORA_MESOS_IMAGE_LABELS_H

/* A task with this label asks mesos-local to keep the last images of the tasks with the same value. */
#define LABEL_KEEPS_IMAGES "org.apache.aurora.keeps_images"
/* For mesos-local: launch_image.id. */
#define LABEL_IMAGE_ID "org.apache.aurora.image_id"
/* A task with this label asks mesos-local not to pull its image. */
#define LABEL_NEVER_PULLS "org.apache.aurora.never_pulls"
/* The label of a container with its image's NAME@DIGEST in each registry, separated by spaces. mesos-local and
 * mesos/agent/scripts/docker-wrapper.sh set it. */
#define LABEL_DIGESTS "org.apache.aurora.digests"
/* For mesos-local: the task's `data.scratch`, with commas between the paths. */
#define LABEL_SCRATCH "org.apache.aurora.scratch"
/* For Docker on a real agent, each of those paths is also the parameter `mount`, with this before it. */
#define SCRATCH_MOUNT "type=volume,target="

#endif
