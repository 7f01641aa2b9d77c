/* An intrusive, circular, doubly linked list. */
#ifndef TICKETING_LIST_H
#define TICKETING_LIST_H

typedef struct list_link {
    struct list_link *previous;
    struct list_link *next;
} list_link;

/* Initializes an empty list, or a link that isn't in any list. */
void list_init(list_link *link);
void list_append(list_link *list, list_link *link);
/* Removes the link from its list. Does nothing if it isn't in one. */
void list_remove(list_link *link);

#endif
