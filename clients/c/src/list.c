#include "list.h"

void list_init(list_link *link) {
    link->previous = link;
    link->next = link;
}

void list_append(list_link *list, list_link *link) {
    link->previous = list->previous;
    link->next = list;
    link->previous->next = link;
    link->next->previous = link;
}

void list_remove(list_link *link) {
    link->previous->next = link->next;
    link->next->previous = link->previous;
    list_init(link);
}
