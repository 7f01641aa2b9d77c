"""The settings of a Celery whose queue and results are in the working directory."""

QUEUE = {
    "broker": "filesystem://",
    "backend": "file://.",
    "broker_transport_options": {
        "data_folder_in": ".",
        "data_folder_out": ".",
        "control_folder": ".",
    },
}
