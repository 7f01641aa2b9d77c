module ticketing.example/ticketing-client

go 1.27
