"""`restore`, and its parts."""
